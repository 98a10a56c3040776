"""The manifests that `.ci/kubernetes` gives to both control planes."""

from collections.abc import Iterator

from kubernetes_planes import HOST, ZONE, Json


def workload(name: str, kind: str = "Deployment", pod: Json | None = None, cpu: str = "100m", **spec: object) -> Json:
    container = {
        "name": name,
        "image": "python",
        "command": ["python3"],
        "resources": {"requests": {"cpu": cpu, "memory": "400Mi"}},
    }
    template = {
        "metadata": {"labels": {"app": name}, "annotations": {"revision": "0"}},
        "spec": {"containers": [container]} | (pod or {}),
    }
    return {
        "apiVersion": "apps/v1",
        "kind": kind,
        "metadata": {"name": name},
        "spec": {"selector": of(name), "template": template} | spec,
    }


def of(name: str) -> Json:
    return {"matchLabels": {"app": name}}


def placement_cases() -> Iterator[tuple[str, list[Json]]]:
    def near(kind: str, name: str, key: str, weight: int = 0) -> Json:
        term = {"topologyKey": key, "labelSelector": of(name)}
        preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": weight, "podAffinityTerm": term}]}
        return {"affinity": {kind: preferred if weight else {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}

    def spread(key: str, skew: int = 1, otherwise: str = "DoNotSchedule", **more: object) -> Json:
        return {
            "topologySpreadConstraints": [
                {"topologyKey": key, "maxSkew": skew, "whenUnsatisfiable": otherwise, "labelSelector": of("api")} | more
            ]
        }

    cases = {
        "anti-affinity by host": near("podAntiAffinity", "api", HOST),
        "anti-affinity by zone": near("podAntiAffinity", "api", ZONE),
        "affinity to another workload": near("podAffinity", "db", ZONE),
        "affinity to itself": near("podAffinity", "api", HOST),
        "preferred anti-affinity": near("podAntiAffinity", "api", ZONE, 50),
        "preferred affinity": near("podAffinity", "db", HOST, 50),
        "spread by host": spread(HOST),
        "spread by zone": spread(ZONE),
        "spread with a skew of 2": spread(ZONE, 2),
        "spread that honours taints": spread(HOST, nodeTaintsPolicy="Honor"),
        "preferred spread": spread(ZONE, otherwise="ScheduleAnyway"),
        "spread over more zones than there are": spread(ZONE, minDomains=4),
        "a zone selector": {"nodeSelector": {ZONE: "a"}},
        "two zones": selecting(ZONE, "In", "a", "b"),
        "all but one host": selecting(HOST, "NotIn", "host-0"),
    }
    for what, pod in cases.items():
        yield what, [workload("api", pod=pod), workload("db")]
    yield (
        "anti-affinity of another workload",
        [workload("api"), workload("db", pod=near("podAntiAffinity", "api", HOST))],
    )
    yield "large requests", [workload("api", cpu="1500m"), workload("db", cpu="3")]


def plain(kind: str, name: str, version: str = "v1", **spec: object) -> Json:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def terms(key: str, operator: str, *values: str) -> Json:
    return {"nodeSelectorTerms": [{"matchExpressions": [{"key": key, "operator": operator, "values": values}]}]}


def selecting(key: str, operator: str, *values: str) -> Json:
    required = {"requiredDuringSchedulingIgnoredDuringExecution": terms(key, operator, *values)}
    return {"affinity": {"nodeAffinity": required}}


def with_volume(name: str, source: Json, replicas: int) -> list[Json]:
    size, common = {"storage": "1Gi"}, {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    volume, claim = plain("PersistentVolume", name), plain("PersistentVolumeClaim", name)
    volume["spec"] = common | source | {"capacity": size}
    claim["spec"] = common | {"volumeName": name, "resources": {"requests": size}}
    pod = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]}
    user = workload("api", pod=pod, replicas=replicas)
    user["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    return [volume, claim, user]


def tie_cases() -> Iterator[tuple[str, list[Json], int]]:
    """Manifests, and the number of hosts that are drained one after the other."""
    spread = {"topologyKey": ZONE, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": of("api")}
    in_zone = {"nodeSelector": {ZONE: "a"}}
    yield "a zone selector", [workload("api", pod=in_zone, replicas=2)], 2
    yield "spread in one zone", [workload("api", pod=in_zone | {"topologySpreadConstraints": [spread]}, replicas=3)], 0
    yield "a host selector", [workload("api", pod={"nodeSelector": {HOST: "host-0"}}, replicas=3)], 1
    yield "nodeName", [workload("api", pod={"nodeName": "host-0"}, replicas=3)], 0
    yield "a DaemonSet in one zone", [workload("api", "DaemonSet", in_zone)], 0
    few = {"topologySpreadConstraints": [spread | {"minDomains": 4}]}
    yield "minDomains", [workload("api", pod=few, replicas=4)], 0
    local = {"local": {"path": "/disk"}, "nodeAffinity": {"required": terms(HOST, "In", "host-0")}}
    yield "a local volume", with_volume("local", local, replicas=1), 1
    template = workload("api")["spec"]["template"]
    template["metadata"]["name"] = "api"
    yield "a bare Pod", [{"apiVersion": "v1", "kind": "Pod"} | template], 1


def patch_cases() -> Iterator[tuple[Json, list[Json]]]:
    probed = workload("api", replicas=4, pod={"terminationGracePeriodSeconds": 3})
    probed["spec"]["template"]["spec"]["containers"][0]["livenessProbe"] = {"httpGet": {"port": 80}}
    for name in ["pre-stop", "readiness", "shallow-probes", "startup", "budget", "surge"]:
        yield {name: "api"}, [probed]
    for topology in ["host", "zone"]:
        yield {"spread": ["api", topology]}, [probed]
        yield {"spread": ["api", topology]}, [workload("api", "StatefulSet", replicas=2)]
    yield {"surge": "api"}, [workload("api", strategy={"type": "Recreate"})]
    yield {"room": "api"}, [workload("api", replicas=3)]
    yield {"second-replica": "api"}, [workload("api")]
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "api"}
    scaler = plain("HorizontalPodAutoscaler", "api", "autoscaling/v1", scaleTargetRef=target, maxReplicas=1)
    yield {"second-replica": "api"}, [workload("api"), scaler]
    yield (
        {"budget": "api"},
        [probed, plain("PodDisruptionBudget", "api", "policy/v1", selector=of("api"), minAvailable=4)],
    )
    yield {"parallel": "api"}, [workload("api", "StatefulSet", replicas=2)]


def rollout_cases() -> Iterator[tuple[str, Json, bool]]:
    def rolling(**limits: object) -> Json:
        return {"type": "RollingUpdate", "rollingUpdate": limits}

    yield "3 replicas", workload("api", replicas=3), False
    yield "8 replicas", workload("api", replicas=8), False
    yield "8 replicas, bad version", workload("api", replicas=8), True
    yield "no surge", workload("api", replicas=4, strategy=rolling(maxSurge=0, maxUnavailable="30%")), False
    yield (
        "large surge, bad version",
        workload("api", replicas=5, strategy=rolling(maxSurge="50%", maxUnavailable=2)),
        True,
    )
    yield "Recreate", workload("api", replicas=3, strategy={"type": "Recreate"}), False
    yield "StatefulSet", workload("api", "StatefulSet", replicas=3), False
    yield (
        "StatefulSet, partition",
        workload("api", "StatefulSet", replicas=3, updateStrategy=rolling(partition=2)),
        False,
    )
    yield "StatefulSet, bad version", workload("api", "StatefulSet", replicas=3), True
    yield (
        "parallel StatefulSet, bad version",
        workload("api", "StatefulSet", replicas=3, podManagementPolicy="Parallel"),
        True,
    )
    yield "DaemonSet", workload("api", "DaemonSet", updateStrategy=rolling(maxUnavailable="30%")), False
    yield "DaemonSet, bad version", workload("api", "DaemonSet"), True
