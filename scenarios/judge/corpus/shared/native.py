#!/usr/bin/python3
"""Runs an installed case with real processes, and then a command in its folder. It needs root and PyYAML.

Everything runs in namespaces of its own, which have only loopback and end with the command.
"""

import argparse
import os
import re
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]

Service = dict[str, Any]
NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]


def wait_for(port: int, scratch: Path) -> None:
    while not (scratch / "ended").exists():
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.1)
    sys.exit(f"a program ended before port {port} was open")


def start_postgres(service: Service, project: Path, scratch: Path) -> None:
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    user, data = service["environment"]["POSTGRES_USER"], scratch / "postgres"
    os.environ.update(PGHOST="127.0.0.1", PGUSER=user, PATH=f"{programs}:{os.environ['PATH']}")
    for command in (
        [*NOBODY, "initdb", "--no-sync", "--auth=trust", "--encoding=UTF8", "--locale=C", "-U", user, str(data)],
        [*NOBODY, "pg_ctl", "start", "-D", str(data), "-l", f"{data}.log", "-o", f"-k {scratch} -c fsync=off"],
        ["createdb", user],
    ):
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, cwd=scratch)
    if (schema := project / "schema.sql").exists():
        subprocess.run(["psql", "-q", "-v", "ON_ERROR_STOP=1", "-f", schema], check=True, stdout=subprocess.DEVNULL)


def start_redis(scratch: Path) -> None:
    subprocess.Popen([*NOBODY, "redis-server", "--port", "6380"], cwd=scratch, stdout=subprocess.DEVNULL)
    wait_for(6380, scratch)
    subprocess.Popen([sys.executable, Path(__file__).resolve().with_name("slow_redis.py")], cwd=scratch)
    wait_for(6379, scratch)


def environment(service: Service, project: Path, scratch: Path) -> dict[str, str]:
    """Paths in /app lead to the project, and those in /data to the scratch folder."""
    values = {name: str(value) for name, value in service.get("environment", {}).items()}
    values = {name: re.sub("^/data", str(scratch), value) for name, value in values.items()}
    return {name: f"{project}{value}" if value.startswith("/app") else value for name, value in values.items()}


def start_program(service: Service, project: Path, scratch: Path) -> None:
    """Starts it again whenever it ends."""
    loop = f'while :; do "$@"; touch {scratch}/ended; sleep 1; done'
    subprocess.Popen(
        [*NOBODY, "sh", "-c", loop, "sh", *shlex.split(service["command"])],
        cwd=project / "app",
        env={"PATH": os.environ["PATH"], "HOME": str(scratch), **environment(service, project, scratch)},
        stdout=sys.stderr,
    )


def run(project: Path, only_stores: bool, command: list[str], scratch: Path) -> int:
    services: dict[str, Service] = yaml.safe_load((project / "compose.yaml").read_text())["services"]
    shutil.chown(scratch, 65534)
    (scratch / "hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()} {' '.join(services)}\n")
    subprocess.run(["mount", "--bind", scratch / "hosts", "/etc/hosts"], check=True)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for service in services.values():
        if service["image"].startswith("postgres"):
            start_postgres(service, project, scratch)
        elif service["image"].startswith("redis"):
            start_redis(scratch)
    programs = [service for service in services.values() if "working_dir" in service]
    if not only_stores:
        for service in programs:
            start_program(service, project, scratch)
        wait_for(8000, scratch)
    settings = environment(programs[0], project, scratch)
    return subprocess.run(command, cwd=project, env={**os.environ, **settings, "SCRATCH": str(scratch)}).returncode


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only-stores", action="store_true", help="don't start the application")
    parser.add_argument("project", type=Path)
    parser.add_argument("command", nargs=argparse.REMAINDER)
    arguments = parser.parse_args()
    if os.getpid() == 1:
        return run(arguments.project.resolve(), arguments.only_stores, arguments.command, Path(os.environ["SCRATCH"]))
    with tempfile.TemporaryDirectory() as scratch:
        alone = "timeout --foreground -s KILL 280 unshare --net --ipc --pid --mount-proc --kill-child".split()
        return subprocess.run([*alone, sys.executable, *sys.argv], env={**os.environ, "SCRATCH": scratch}).returncode


if __name__ == "__main__":
    sys.exit(main())
