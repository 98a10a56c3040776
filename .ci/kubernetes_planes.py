"""The two control planes that `.ci/kubernetes` compares: the real one, and hogwash's model."""

import contextlib
import json
import os
import secrets
import socket
import ssl
import subprocess
import sys
import threading
import time
import tomllib
import urllib.error
import urllib.request
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

Json = dict[str, Any]
ROOT = Path(__file__).resolve().parent.parent
ZONES = ["a", "b", "c", "a", "b", "c"]
HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
PODS = "/api/v1/namespaces/default/pods"


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


def wait_for(is_done: Callable[[], object], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not is_done():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


def programs() -> Path:
    folder = Path(os.environ.get("KUBERNETES_BIN", ROOT / "target/kubernetes/bin"))
    if not all((folder / name).exists() for name in ["kube-apiserver", "docker-compose", "helm"]):
        create = [
            "micromamba",
            "create",
            "--yes",
            "--quiet",
            "--channel",
            "conda-forge",
            "--prefix",
            str(folder.parent),
        ]
        packages = ["kubernetes-server=1.34", "kubernetes-client=1.34", "etcd", "docker-compose", "kubernetes-helm"]
        subprocess.run([*create, *packages], check=True)
    return folder


class Real:
    """The control plane, and the kubelet of all nodes."""

    def __init__(self, folder: Path, stack: contextlib.ExitStack) -> None:
        port, etcd, peer = free_port(), f"http://127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}"
        self.url, self.token = f"https://127.0.0.1:{port}", secrets.token_hex(16)
        self.beating = set(range(len(ZONES)))
        self.last_beat: dict[int, float] = {}

        def start(name: str, flags: str) -> None:
            log = stack.enter_context((folder / f"{name}.log").open("w"))
            process = subprocess.Popen([programs() / name, *flags.split()], cwd=folder, stdout=log, stderr=log)
            stack.callback(process.wait)
            stack.callback(process.kill)

        subprocess.run(["openssl", "genrsa", "-out", folder / "key.pem", "2048"], check=True, capture_output=True)
        (folder / "tokens.csv").write_text(f"{self.token},judge,judge,system:masters\n")
        start(
            "etcd",
            f"--unsafe-no-fsync --listen-client-urls {etcd} --advertise-client-urls {etcd} --listen-peer-urls {peer}",
        )
        start(
            "kube-apiserver",
            f"--etcd-servers {etcd} --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --secure-port {port} "
            "--cert-dir certs --endpoint-reconciler-type none --token-auth-file tokens.csv --authorization-mode RBAC "
            "--service-cluster-ip-range 10.0.0.0/24 --service-account-issuer judge "
            "--service-account-key-file key.pem --service-account-signing-key-file key.pem "
            "--disable-admission-plugins ServiceAccount",
        )
        certificate = folder / "certs/apiserver.crt"
        if not wait_for((folder / "certs/apiserver.key").exists, 120):
            sys.exit((folder / "kube-apiserver.log").read_text())
        self.tls = ssl.create_default_context(cafile=certificate)
        self.tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self.opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.tls)
        )
        if not wait_for(self.is_up, 180):
            sys.exit((folder / "kube-apiserver.log").read_text())
        config = {
            "clusters": [{"name": "judge", "cluster": {"server": self.url, "certificate-authority": str(certificate)}}],
            "users": [{"name": "judge", "user": {"token": self.token}}],
            "contexts": [{"name": "judge", "context": {"cluster": "judge", "user": "judge"}}],
            "current-context": "judge",
        }
        self.config = folder / "config"
        self.config.write_text(json.dumps(config))
        common = "--kubeconfig config --leader-elect=false --secure-port 0"
        start("kube-scheduler", common)
        controllers = "deployment,replicaset,statefulset,daemonset,disruption,nodelifecycle,taint-eviction-controller"
        controllers += ",persistentvolume-binder,attachdetach,endpointslice"
        start("kube-controller-manager", f"{common} --controllers {controllers}")
        for index, zone in enumerate(ZONES):
            self.add_node(index, zone)
        threading.Thread(target=self.beat, daemon=True).start()
        wait_for(
            lambda: not any(node["spec"].get("taints") for node in self.call("GET", "/api/v1/nodes")["items"]), 120
        )

    def call(self, method: str, path: str, body: Json | None = None) -> Json:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        request = urllib.request.Request(
            self.url + path, json.dumps(body).encode() if body else None, headers, method=method
        )
        with self.opener.open(request, timeout=60) as answer:
            return dict(json.load(answer))

    def is_up(self) -> bool:
        try:
            return all(self.call("GET", f"/api/v1/namespaces/{name}") for name in ["default", "kube-node-lease"])
        except OSError:
            return False

    def add_node(self, index: int, zone: str) -> None:
        name, room = f"host-{index}", {"cpu": "4", "memory": "16Gi", "pods": "110"}
        status = {"capacity": room, "allocatable": room, "conditions": [{"type": "Ready", "status": "True"}]}
        annotations = {"volumes.kubernetes.io/controller-managed-attach-detach": "true"}
        metadata = {"name": name, "labels": {HOST: name, ZONE: zone}, "annotations": annotations}
        self.call("POST", "/api/v1/nodes", {"metadata": metadata, "status": status})
        self.call("POST", LEASES, {"metadata": {"name": name}, "spec": {"holderIdentity": name}})

    def beat(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                for index in sorted(self.beating):
                    now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
                    self.call("PATCH", f"{LEASES}/host-{index}", {"spec": {"renewTime": now}})
                    self.last_beat[index] = time.monotonic()
                time.sleep(10)

    def pods(self) -> list[Json]:
        return list(self.call("GET", PODS)["items"])

    def set_ready(self, pod: Json, is_ready: bool) -> None:
        now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        condition = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": now}
        self.call(
            "PATCH",
            f"{PODS}/{pod['metadata']['name']}/status",
            {"status": {"phase": "Running", "conditions": [condition], "podIP": "10.1.0.1"}},
        )

    def kubectl(self, arguments: list[str], text: str = "") -> str:
        """What it says if it fails."""
        command = ["kubectl", "--kubeconfig", str(self.config), "--cache-dir", f"{self.config}.cache", *arguments]
        environment = {"PATH": f"{programs()}:{os.environ['PATH']}"}
        done = subprocess.run(command, input=text, text=True, capture_output=True, env=environment, check=False)
        return done.stderr if done.returncode else ""

    def remove(self, name: str) -> None:
        self.call("DELETE", f"{PODS}/{name}?gracePeriodSeconds=0")

    def clear(self) -> None:
        for kind in [
            "Deployment",
            "ReplicaSet",
            "StatefulSet",
            "DaemonSet",
            "ControllerRevision",
            "PodDisruptionBudget",
            "HorizontalPodAutoscaler",
        ]:
            self.call("DELETE", path_of(kind))

        def is_empty() -> bool:
            time.sleep(0.3)
            self.call("DELETE", path_of("ReplicaSet"))
            return not self.call("DELETE", f"{PODS}?gracePeriodSeconds=0")["items"]

        wait_for(is_empty, 30)


def path_of(kind: str) -> str:
    groups = {"PodDisruptionBudget": "apis/policy", "HorizontalPodAutoscaler": "apis/autoscaling"}
    is_core = kind in ["Pod", "Service", "PersistentVolume", "PersistentVolumeClaim"]
    namespace = "" if kind == "PersistentVolume" else "/namespaces/default"
    return f"/{'api' if is_core else groups.get(kind, 'apis/apps')}/v1{namespace}/{kind.lower()}s"


def is_stopping(pod: Json) -> bool:
    return "deletionTimestamp" in pod["metadata"]


def is_ready(pod: Json) -> bool:
    conditions = pod["status"].get("conditions", [])
    return not is_stopping(pod) and any(one["type"] == "Ready" and one["status"] == "True" for one in conditions)


class Model:
    """hogwash's importer, and its rules of the control plane."""

    def __init__(self, folder: Path, stack: contextlib.ExitStack) -> None:
        if "HOGWASH" not in os.environ:
            subprocess.run(["cargo", "build", "--quiet", "--locked", "--bin", "hogwash"], cwd=ROOT, check=True)
        self.hogwash, self.folder = ROOT / os.environ.get("HOGWASH", "target/debug/hogwash"), folder
        command = ["cargo", "run", "--quiet", "--locked", "--package", "hogwash-cluster", "--example", "judge"]
        command = [os.environ["HOGWASH_MODEL"]] if "HOGWASH_MODEL" in os.environ else command
        self.process = stack.enter_context(
            subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        )
        self.pods: list[Json] = []
        self.objects: Json = {}

    def load(self, manifests: list[Json]) -> None:
        scenario = self.folder / "scenario.toml"
        text = "\n---\n".join(json.dumps(manifest) for manifest in manifests)
        command = [str(self.hogwash), "--quiet", "import", "-", "--force", "--output", str(scenario)]
        subprocess.run(
            command,
            input=text,
            text=True,
            check=True,
            stdout=subprocess.DEVNULL,
            env=os.environ | {"HOGWASH_ENGINE": "none"},
        )
        self.objects = json.loads(tomllib.loads(scenario.read_text())["nodes"]["control-plane"]["objects"])
        self.ask("load", [self.objects, ZONES])

    def ask(self, command: str, argument: object = None) -> Any:
        assert self.process.stdin and self.process.stdout
        print(json.dumps({command: argument}), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline())
        self.pods = answer["pods"]
        return answer["result"]
