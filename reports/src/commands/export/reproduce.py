#!/usr/bin/env python3
"""Starts real servers on the folders in nodes/, makes the steps of steps.json, and says whether the failure shows.

It exits with 1 if the failure shows, with 0 if it doesn't, with 2 if it can't run, and with 4 if it can't tell.
"""

from __future__ import annotations

import base64
import collections
import contextlib
import ctypes
import json
import math
import os
import queue
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
import traceback
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
RUN = HERE / "run"
SCRIPT: dict[str, Any] = json.loads((HERE / "steps.json").read_text())
NODES: dict[str, dict[str, Any]] = {node["name"]: node for node in SCRIPT["nodes"]}
CLIENT = "10.0.255.254"
# Real servers may be slower than simulated ones, so the steps wait for them. These times are in seconds.
START, ELECTION, ANSWER = 60, 8, 10
# The writes of this time before the first cut show who leads.
CALM = 5
# The rest of an answer follows within this time.
REST = 0.05
# The final reads may be repeated for minutes. After this time they come ten times as fast.
WAIT_MOST = 45
# The most starts until the same server leads as in the simulation, and the exit code of one in which another does.
TRIES, OTHER_LEADER = 8, 3
# Each value that the clients write names its request.
VALUE = re.compile(rb"000[01][0-9a-f]{8}0{11}[0-9a-f]{9}")
LIBC = ctypes.CDLL(None, use_errno=True)


def checked(result: int, what: object) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(what))


def die_with_parent() -> None:
    LIBC.prctl(1, signal.SIGKILL)


def show_host(name: str, folder: Path) -> None:
    """Mounts all that the host has in `folder` and the node lacks."""
    for source in folder.iterdir():
        below = source.relative_to("/")
        own, target = HERE / "nodes" / name / below, RUN / name / below
        if str(below) in ("etc/hosts", "run"):
            continue
        if str(below) in ("etc", "tmp") or own.is_dir() and not own.is_symlink():
            target.mkdir(exist_ok=True)
            if source.is_dir() and str(below) not in ("dev", "proc", "sys"):
                with contextlib.suppress(PermissionError):
                    show_host(name, source)
                continue
        elif os.path.lexists(own):
            continue
        with contextlib.suppress(FileNotFoundError, FileExistsError, PermissionError):
            if source.is_symlink():
                target.symlink_to(os.readlink(source))
            elif source.is_dir() or source.is_file():
                target.mkdir(exist_ok=True) if source.is_dir() else target.touch()
                checked(LIBC.mount(bytes(source), bytes(target), None, 0x5000, None), source)  # MS_BIND | MS_REC
                if str(below) not in ("dev", "proc"):
                    read_only = (ctypes.c_uint64 * 4)(1, 0, 0, 0)
                    checked(LIBC.syscall(442, -100, bytes(target), 0x8000, read_only, 32), source)  # mount_setattr


def become(name: str) -> None:
    """Runs the program of a node, in its own namespaces."""
    node = NODES[name]
    die_with_parent()
    show_host(name, Path("/"))
    (RUN / name / "run").mkdir(exist_ok=True)
    if (RUN / name / "dev/shm").is_dir():
        checked(LIBC.mount(b"tmpfs", bytes(RUN / name / "dev/shm"), b"tmpfs", 0, None), "/dev/shm")
    socket.sethostname(node["hostname"])
    user, group = node["user"]
    if user:
        checked(LIBC.unshare(0x10000000), "a user of its own")  # CLONE_NEWUSER
        for file, text in (("setgroups", "deny"), ("uid_map", f"{user} 0 1"), ("gid_map", f"{group} 0 1")):
            Path("/proc/self", file).write_text(text)
    os.chroot(RUN / name)
    os.chdir(node["folder"])
    environment = {"HOME": "/root", "HOSTNAME": node["hostname"], **node["environment"], "PATH": os.environ["PATH"]}
    os.execvpe(node["command"][0], node["command"], environment)


def ip(arguments: str, within: list[str] | None = None) -> None:
    subprocess.run([*(within or []), "ip", *arguments.split()], check=True)


class Server:
    def __init__(self, number: int, name: str) -> None:
        self.name, self.address, self.port = name, NODES[name]["address"], NODES[name]["port"]
        self.process: subprocess.Popen[bytes] | None = None
        self.is_signalled = self.is_paused = self.has_ended = False
        shutil.copytree(HERE / "nodes" / name, RUN / name, symlinks=True)
        (RUN / name / "etc").mkdir(exist_ok=True)
        hosts = "".join(f"{node['address']} {other} {' '.join(node['aliases'])}\n" for other, node in NODES.items())
        (RUN / name / "etc/hosts").unlink(missing_ok=True)
        (RUN / name / "etc/hosts").write_text(f"127.0.0.1 localhost\n{hosts}")
        # This process keeps the node's network while its server is down, and ends with the script.
        command = ["unshare", "--net", "sh", "-c", "echo; exec cat"]
        self.holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if not (self.holder.stdout and self.holder.stdout.readline()):
            raise OSError("a network namespace can't be made")
        self.within = ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]
        ip(f"link add name node{number} type veth peer name eth0 netns {self.holder.pid}")
        ip(f"link set dev node{number} master switch up")
        for arguments in ("link set dev lo up", f"address add {self.address}/8 dev eth0", "link set dev eth0 up"):
            ip(arguments, self.within)

    def start(self) -> None:
        if self.process and self.is_signalled:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(ANSWER)
        self.note_end()
        self.send("KILL")
        command = [*self.within, "unshare", "--mount", "--uts", sys.executable, __file__, "--become", self.name]
        with (RUN / f"{self.name}.log").open("ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True)
        self.is_signalled = self.is_paused = False

    def await_port(self) -> None:
        end = time.monotonic() + START
        while self.port and self.process and self.process.poll() is None and time.monotonic() < end:
            with contextlib.suppress(OSError), socket.create_connection((self.address, self.port), 1):
                return
            time.sleep(0.02)

    def note_end(self) -> None:
        if self.process and self.process.poll() == 125:
            raise OSError(f"{self.name} can't be started: see {RUN / self.name}.log")
        self.has_ended |= bool(self.process and not self.is_signalled and self.process.poll() is not None)

    def send(self, name: str) -> None:
        if self.process:
            self.note_end()
            self.is_signalled |= name in ("KILL", "TERM")
            self.is_paused = name == "STOP"
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, getattr(signal, f"SIG{name}"))
            # A daemon leaves its group, but not the node's network.
            own = os.readlink(f"/proc/{self.holder.pid}/ns/net")
            for process in Path("/proc").glob("[0-9]*") if name != "TERM" else []:
                with contextlib.suppress(OSError):
                    if int(process.name) != self.holder.pid and os.readlink(process / "ns/net") == own:
                        os.kill(int(process.name), getattr(signal, f"SIG{name}"))
            if name == "KILL":
                self.process.wait()


class Connection(threading.Thread):
    """Sends each request once the one before has its answer, if that had one in the simulation."""

    def __init__(self, server: Server, port: int) -> None:
        super().__init__(daemon=True)
        self.server, self.node, self.port = server, server.name, port
        self.steps: queue.Queue[dict[str, Any] | None] = queue.Queue()
        self.expected, self.heard = b"", b""
        self.has_answer = threading.Event()
        # The step that the next bytes answer. After a missing answer, that is unknown for good.
        self.asked: dict[str, Any] = {}
        self.is_in_step = True
        self.start()

    def connect(self) -> socket.socket:
        """Over the node's loopback, since a server may refuse others, unless a cut must reach the clients."""
        if all(step.get("peer", self.node) in NODES for step in SCRIPT["steps"]):
            with open(f"/proc/{self.server.holder.pid}/ns/net") as network:
                checked(LIBC.setns(network.fileno(), 0), self.node)
            with contextlib.suppress(ConnectionRefusedError):
                return socket.create_connection(("127.0.0.1", self.port), ANSWER)
        return socket.create_connection((self.server.address, self.port), ANSWER)

    def run(self) -> None:
        with contextlib.suppress(OSError), self.connect() as line:
            line.settimeout(None)
            threading.Thread(target=self.listen, args=(line,), daemon=True).start()
            while step := self.steps.get():
                step["sent"], self.asked = time.monotonic(), step if self.is_in_step else {}
                if step["bytes"]:
                    self.has_answer.clear()
                    line.sendall(step["bytes"].encode("latin-1"))
                if step["answer"]:
                    self.await_answer(step)
                step["is_made"].set()
            # The rest of a long answer.
            time.sleep(0.5)
            line.shutdown(socket.SHUT_RDWR)

    def await_answer(self, step: dict[str, Any]) -> None:
        self.is_in_step &= self.has_answer.wait(ANSWER)
        while 0 < len(step.get("heard", "")) < len(step["answer"]) and step["ended"] + REST > time.monotonic():
            time.sleep(REST / 10)

    def listen(self, line: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := line.recv(65536):
                self.heard += data
                self.asked.update(heard=self.asked.get("heard", "") + data.decode("latin-1"), ended=time.monotonic())
                self.has_answer.set()
        self.has_answer.set()


def values(data: bytes) -> list[str]:
    """The requests whose values `data` has, also in Base64."""
    decoded = re.sub(rb"[A-Za-z0-9+/]{43,}", lambda word: word[0] + b" " + base64.b64decode(word[0][:43] + b"="), data)
    return list(dict.fromkeys(f"{int(it[:12], 16) - 1}.{int(it[12:], 16) - 1}" for it in VALUE.findall(decoded)))


def last_attempts() -> list[dict[str, Any]]:
    """The steps with which the simulation got its writes confirmed."""
    steps = {request: step for step in SCRIPT["steps"] for request in values_in(step, "bytes")}
    confirmed = [step for request, step in steps.items() if SCRIPT["writes"].get(request, {}).get("is_confirmed")]
    return sorted((step for step in confirmed if step["answer"]), key=lambda step: step["at"])


def make_steps(servers: dict[str, Server], connections: dict[int, Connection], may_retry: bool) -> None:
    last, hurry = 0.0, float("inf")
    cut_at = next((step["at"] for step in SCRIPT["steps"] if step["do"] == "cut"), 0)
    calm = [step for step in last_attempts() if may_retry and cut_at - CALM < step["at"] < cut_at]
    for index, step in enumerate(SCRIPT["steps"]):
        time.sleep((step["at"] - last) / (10 if last > hurry else 1))
        answered = [one for one in calm if last < cut_at and "heard" in one]
        refused = [one for one in answered if form(one["heard"]) != form(one["answer"])]
        if len(refused) >= 3:
            print(f"{refused[0]['node']} refuses writes that it took in the simulation: starting again.", flush=True)
            sys.exit(OTHER_LEADER)
        last, server = step["at"], servers.get(step.get("node", ""))
        if step["do"] == "send":
            if step["connection"] not in connections:
                connections[step["connection"]] = Connection(servers[step["node"]], step["port"])
            connections[step["connection"]].expected += step["answer"].encode("latin-1")
            step["is_made"] = threading.Event()
            connections[step["connection"]].steps.put(step)
            # The final reads must not overtake the write before them.
            step["is_made"].wait(0.1 if hurry < math.inf and connections[step["connection"]].is_alive() else 0)
        elif step["do"] == "close":
            connections[step["connection"]].steps.put(None)
        elif step["do"] == "settle":
            hurry = last + WAIT_MOST
            time.sleep(ELECTION if len(servers) > 1 else 1)
        elif step["do"] in ("cut", "heal"):
            # Packets for a wrong hardware address vanish without an error.
            peer = NODES[step["peer"]]["address"] if step["peer"] in NODES else CLIENT
            cut = f"replace {peer} lladdr 02:00:00:00:00:01 nud permanent"
            change = cut if step["do"] == "cut" else f"flush to {peer} nud all"
            ip(f"neighbour {change} dev {'eth0' if server else 'switch'}", server.within if server else None)
        elif server and step["do"] == "signal":
            server.send(step["signal"])
        elif server:
            server.start()
            # Servers that start together may need each other.
            if all(later["do"] != "start" for later in SCRIPT["steps"][index + 1 : index + 2]):
                for one in servers.values():
                    if one.process and not one.is_paused:
                        one.await_port()
        if step["do"] not in ("send", "close", "settle"):
            print(f"{last:8.3f} s  {step['node']}: {step.get('signal', step['do'])} {step.get('peer', '')}", flush=True)


def have_same_values(connections: list[Connection]) -> bool:
    """A connection may get no answer at all, if another one to its node has returned all its values."""
    answered = [one for one in connections if one.heard]
    if not all(values(one.heard) == values(one.expected) for one in answered):
        return False
    known = {(one.node, value) for one in answered for value in values(one.heard)}
    wanted = {(one.node, value) for one in connections for value in values(one.expected)}
    silent = sum(1 for one in connections if one.expected and not one.heard)
    return bool(known) and known == wanted and 20 * silent <= len(connections)


def values_in(step: dict[str, Any], part: str) -> list[str]:
    return values(step.get(part, "").encode("latin-1"))


def form(answer: str) -> tuple[str, str]:
    """What tells one kind of answer from another: its first line, and its last one without numbers."""
    lines = answer.split("\n")
    return lines[0], re.sub(r"\d+", "", lines[-1])


def write_times(sends: list[dict[str, Any]]) -> dict[str, tuple[float, float, float]]:
    """For each write: when it was first sent, first confirmed as in the simulation, and surely over."""
    attempts: dict[str, list[dict[str, Any]]] = {request: [] for request in SCRIPT["writes"]}
    for step in sends:
        for request in values_in(step, "bytes"):
            attempts.get(request, []).append(step)
    forms = {form(step["answer"]) for step in last_attempts()}
    times = {}
    for request, steps in attempts.items():
        made = [step for step in steps if "sent" in step and len(values_in(step, "bytes")) == 1]
        ends = [step["ended"] if "heard" in step and form(step["heard"]) in forms else math.inf for step in made]
        if made:
            times[request] = (min(step["sent"] for step in made), min(ends), max(ends))
        elif SCRIPT["writes"][request]["is_earlier"]:
            times[request] = (-math.inf, math.inf, -math.inf)
    return times


def harms() -> list[str]:
    """The confirmed writes that the real answers lack, and the keys in which the servers differ."""
    steps, writes = SCRIPT["steps"], SCRIPT["writes"]
    settled = next((step["at"] for step in steps if step["do"] == "settle"), math.inf)
    sends = [step for step in steps if step["do"] == "send"]
    times, found = write_times(sends), []
    reads = [(step, values_in(step, "heard")) for step in sends if not values_in(step, "bytes")]
    kept = {request for step, got in reads if step["at"] > settled for request in got}
    by_word = collections.defaultdict(list)
    for step, got in reads:
        for word in set(re.findall(r"[A-Za-z0-9-]+", step["bytes"])):
            by_word[word].append((step, got))
    # The commonest answer to the reads that found nothing in the simulation says that a key is absent.
    misses = ([one for one, _ in by_word[key] if start <= one["at"] <= end] for key, start, end in SCRIPT["misses"])
    absent = collections.Counter(form(ones[-1]["answer"].rstrip()) for ones in misses if ones and ones[-1]["answer"])
    nothing = [kind for kind, _ in absent.most_common(1)]
    for request, (sent, confirmed, _) in times.items():
        if confirmed == math.inf:
            continue
        key = writes[request]["key"]
        older = {other for other, (_, _, over) in times.items() if writes[other]["key"] == key and over < sent}
        later = [(step, got) for step, got in by_word[key] if step.get("sent", math.inf) > confirmed]
        # Of each server only its last answer counts, and only if it is the same kind of answer as in the simulation.
        last = {step["node"]: (step, got) for step, got in later if step["at"] > settled and step["answer"]}.values()
        is_answered = all(step.get("heard", "").split("\n")[0] == form(step["answer"])[0] for step, _ in last)
        left = {other for _, got in last for other in got}
        is_gone = left <= older if left else not writes[request]["may_vanish"]
        if last and is_answered and request not in kept and is_gone:
            found.append(f"write {request} of {key} was confirmed, and in the end no server has it")
        for step, got in later if SCRIPT["signs"]["harm"] == "stale" else []:
            is_absent = not writes[request]["may_vanish"] and form(step.get("heard", "").rstrip()) in nothing
            if step["at"] < settled and (set(got) <= older if got else is_absent):
                what = "an older value" if got else "no value"
                found.append(f"write {request} of {key} was confirmed, and {step['node']} then answers with {what}")
                break
    for key in sorted({write["key"] for write in writes.values()}):
        ends = {step["node"]: (step, got) for step, got in by_word[key] if step["at"] > settled and step["answer"]}
        real = {node: got[0] for node, (_, got) in ends.items() if got}
        # A server may only lag, unless the simulation has waited for it without success.
        simulated = {value for step, _ in ends.values() for value in values_in(step, "answer")[:1]}
        if len(set(real.values())) > 1 and len(simulated) > 1:
            places = ", ".join(f"write {value} on {node}" for node, value in real.items())
            found.append(f"in the end, {key} has {places}")
    return found


def signs_shown(servers: dict[str, Server], connections: dict[int, Connection]) -> list[str]:
    shown, signs = [], SCRIPT["signs"]
    if signs["exit"]:
        shown += [f"{name} has ended by itself" for name, server in servers.items() if server.has_ended]
    for name in servers if signs["line"] else []:
        log = RUN / f"{name}.log"
        for line in log.read_text(errors="replace").splitlines() if log.exists() else []:
            words = iter(re.split(r"[\W_]+", line))
            if all(word in words for word in signs["line"][1].split()):
                shown.append(f"{name} logs: {line[:300]}")
                break
    if signs["values"] and have_same_values(list(connections.values())):
        shown.append("the servers have returned the same values as in the failing run")
    shown += harms()[:3] if signs["harm"] else []
    with (RUN / "answers.txt").open("w") as file:
        for number, one in connections.items():
            file.write(f"connection {number} to {one.node}\n  simulated: {one.expected!r}\n  real: {one.heard!r}\n")
    return shown


def start_all(servers: list[Server]) -> None:
    """One that ends may have needed another, so it gets further tries while others start."""
    down = servers
    while down:
        for server in down:
            server.start()
            server.has_ended = False
        for server in down:
            server.await_port()
        time.sleep(ELECTION if len(servers) > 1 else 0)
        for server in down:
            server.note_end()
        if all(server.has_ended for server in down):
            raise OSError(f"{down[0].name} has ended before the first step: see {RUN / down[0].name}.log")
        down = [server for server in down if server.has_ended]


def reproduce(may_retry: bool) -> int:
    shutil.rmtree(RUN, ignore_errors=True)
    RUN.mkdir()
    ip("link add name switch type bridge")
    ip(f"address add {CLIENT}/8 dev switch")
    ip("link set dev switch up")
    servers = {name: Server(number, name) for number, name in enumerate(NODES)}
    connections: dict[int, Connection] = {}
    try:
        start_all([server for server in servers.values() if NODES[server.name]["is_up"]])
        make_steps(servers, connections, may_retry)
        for connection in connections.values():
            connection.steps.put(None)
        end = time.monotonic() + 3 * ANSWER
        for connection in connections.values():
            connection.join(max(0, end - time.monotonic()))
    finally:
        for server in servers.values():
            server.send("KILL")
    shown = signs_shown(servers, connections)
    print(f"Logs and answers are in {RUN}")
    if not any(SCRIPT["signs"].values()):
        print("This script knows no sign of the failure, so read those.")
        return 4
    if not shown:
        print("The failure didn't show.")
    elif SCRIPT["simulated"]:
        print("\n  ".join(["NOT CONFIRMED: real processes show the failure on the simulation's files:", *shown]))
        print("\n  ".join(["Those files have the effects of faults that were only simulated:", *SCRIPT["simulated"]]))
    else:
        print("\n  ".join(["FAILS with real processes too:", *shown]))
    return 1 if shown else 0


def main() -> int:
    os.environ["PATH"] = f"{os.environ.get('PATH', os.defpath)}:/usr/sbin:/sbin"
    if sys.argv[1:2] == ["--become"]:
        become(sys.argv[2])
    if sys.argv[1:2] == ["--inside"]:
        return reproduce(may_retry=int(sys.argv[2]) < TRIES)
    private = ["unshare", "--map-root-user", "--net", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"]
    subprocess.run([*private, "true"], check=True)
    # The shell collects the daemons that end.
    inside = [*private, "sh", "-c", '"$@"; exit', "sh", sys.executable, str(HERE / "reproduce.py"), "--inside"]
    codes = (subprocess.call([*inside, str(number)], preexec_fn=die_with_parent) for number in range(1, TRIES + 1))
    return next(code for code in codes if code != OTHER_LEADER)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Exception:  # Python's own exit code would say that the failure has shown.
        traceback.print_exc()
        sys.exit(125 if sys.argv[1:2] == ["--become"] else 2)
