"""Changes files, and prints what a power loss leaves of them.

`probes.py ENDING COUNT` runs on a simulated node, before and after its power loss. `probes.py ENDING COUNT KIND`
mounts an image with that real file system, whose copy is what a power loss would leave.
COUNT probes are random.
"""

import ctypes
import itertools
import mmap
import os
import random
import subprocess
import sys
import time

# The steps before the colon are durable. Each step writes its own letter.
PROBES = [
    "append 1000:append 100",
    "append 1000:append 5000",
    "append 1000:append 100,append 100",
    "append 4096:append 100",
    "append 1000:write 0 2000",
    "append 9000:write 500 5000",
    "append 1000:create,append 100",
    "append 1000:create,append 100,rename",
    "append 1000:create,allocate 100,write 0 100,rename",
    "append 1000:empty,append 100",
    "append 1000:empty,append 100,close",
    "append 1000:empty,append 100,close,empty,append 200,close",
    "append 1000:empty,resize 1000",
    "append 9000:resize 4096,resize 9000",
    "append 9000:resize 4096,append 100,close",
    "append 1000:resize 300",
    "append 1000:resize 9000",
    "append 1000:allocate 9000",
    "append 1000:create,append 5000,resize 3000",
    "append 1000:create,append 5000,resize 9000",
    "append 1000:create,resize 65536,map 12,resize 12",
    "allocate 9000:write 0 5000",
    "reserve 9000:append 100",
    "append 1000,reserve 9000:append 5000",
    "zeros 1000:append 100",
]
STEPS = ["append", "append", "write", "resize", "allocate", "empty", "close", "rename", "fsync", "fdatasync"]
SIZES = [100, 700, 3000, 4096, 5000, 8192]
# Long enough for a real disk to do the writes that a step has started.
PAUSE = 0.3


def random_probe(seed: int) -> str:
    rng = random.Random(seed)

    def step() -> str:
        word = rng.choice(STEPS)
        sizes = {"write": 2, "append": 1, "resize": 1, "allocate": 1}.get(word, 0)
        return " ".join([word, *(str(rng.choice(SIZES)) for _ in range(sizes))])

    return f"append {rng.choice(SIZES)}:" + ",".join(step() for _ in range(rng.randint(2, 4)))


def sync_path(path: str) -> None:
    file = os.open(path, os.O_RDONLY)
    os.fsync(file)
    os.close(file)


class Probe:
    def __init__(self, name: str, text: str) -> None:
        self.name, self.text, self.letters = name, text, itertools.count(ord("a"))
        self.before, self.steps = (part.split(",") for part in text.split(":"))
        self.path, self.file = name, -1

    def open(self, flags: int) -> None:
        if self.file >= 0:
            os.close(self.file)
        self.file = os.open(self.path, os.O_RDWR | flags)

    def do(self, step: str) -> None:
        word, *numbers = step.split()
        *offset, size = [int(number) for number in numbers] or [0]
        data = bytes([next(self.letters)]) * size
        if word in ("append", "write", "zeros"):
            at = offset[0] if offset else os.fstat(self.file).st_size
            os.pwrite(self.file, bytes(size) if word == "zeros" else data, at)
        elif word == "map":
            with mmap.mmap(self.file, 0) as view:
                view[:size] = data
        elif word == "resize":
            os.ftruncate(self.file, size)
        elif word in ("allocate", "reserve"):
            ctypes.CDLL(None).fallocate(self.file, word == "reserve", ctypes.c_long(0), ctypes.c_long(size))
        elif word in ("empty", "close"):
            self.open(os.O_TRUNC if word == "empty" else 0)
        elif word == "create":
            os.unlink(self.path)
            self.open(os.O_CREAT)
        elif word == "rename":
            other = self.name + "-other" if self.path == self.name else self.name
            os.rename(self.path, other)
            self.path = other
        else:
            getattr(os, word)(self.file)

    def left(self) -> str:
        files = []
        for path in self.name, self.name + "-other":
            if os.path.exists(path):
                with open(path, "rb") as file:
                    runs = itertools.groupby(file.read().replace(b"\0", b"_").decode())
                files.append(" ".join(f"{len(list(run))}{letter}" for letter, run in runs) or "empty")
        return f"{self.text} leaves {' and '.join(files)}"


def act(probes: list[Probe], ending: str) -> None:
    os.mkdir("unchanged")
    other = os.open("other", os.O_WRONLY | os.O_CREAT)
    for probe in probes:
        os.close(os.open(probe.name + "-other", os.O_CREAT))
        probe.open(os.O_CREAT)
        for step in probe.before:
            probe.do(step)
    ctypes.CDLL(None).syncfs(other)
    for steps in itertools.zip_longest(*(probe.steps for probe in probes)):
        for probe, step in zip(probes, steps, strict=True):
            if step:
                probe.do(step)
        time.sleep(PAUSE)
    if ending == "another-file":
        os.write(other, b"x")
        os.fsync(other)
    elif ending in ("folder", "another-folder"):
        sync_path("." if ending == "folder" else "unchanged")
    elif ending == "wait":
        time.sleep(7)


def on_real_disk(probes: list[Probe], ending: str, kind: str) -> None:
    def run(*words: str) -> None:
        subprocess.run(words, check=True, stdout=subprocess.DEVNULL)

    home = os.getcwd()
    with open("image", "wb") as image:
        image.truncate(320 << 20)
    run(f"mkfs.{kind}", "-q", *(["-b4096", "-Elazy_itable_init=0"] if kind == "ext4" else []), "image")
    for folder in "before", "after":
        os.mkdir(folder)
    run("mount", "-o", "loop", "image", "before")
    print("mounted")
    os.chdir("before")
    act(probes, ending)
    os.chdir(home)
    run("cp", "--sparse=always", "image", "copy")
    run("mount", "-o", "loop,nouuid" if kind == "xfs" else "loop", "copy", "after")
    os.chdir("after")


def main(ending: str, count: str, kind: str = "") -> None:
    texts = PROBES + [random_probe(seed) for seed in range(int(count))]
    probes = [Probe(f"file-{number}", text) for number, text in enumerate(texts)]
    if kind:
        on_real_disk(probes, ending, kind)
    elif not os.path.exists("other"):
        act(probes, ending)
        time.sleep(100)
    print("\n".join(probe.left() for probe in probes))


main(*sys.argv[1:])
