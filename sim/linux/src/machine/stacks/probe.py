"""Tells hogwash the stack of a thread that is about to send, or to use a file. hogwash asks with a signal."""

from __future__ import annotations

import os
import sys
from types import CodeType, FrameType, ModuleType

DESCRIPTOR = 0x7FFF57AC
SIGNAL = 59
FRAMES_MAX = 150
STANDARD = os.path.dirname(os.__file__) + "/"
TYPE_CHECKING = False

if TYPE_CHECKING:
    from typing import Any

    Stack = list[tuple[CodeType, int]]

sources: dict[str, list[str]] = {}
patched: set[str] = set()
# By the ID of a task, the calls that have started it.
origins: dict[int, Stack] = {}


class Loaded(Warning):
    """PYTHONWARNINGS names it, so that Python imports this module."""


def stack(frame: FrameType | None) -> Stack:
    """The calls up to `frame`, and then those that have started its task or its job in a pool of threads."""
    calls: Stack = []
    while frame and len(calls) < FRAMES_MAX:
        code = frame.f_code
        if code is in_thread.__code__:
            return calls + frame.f_locals["origin"][:FRAMES_MAX]
        if code.co_filename == STANDARD + "asyncio/events.py" and code.co_name == "_run":
            task = sys.modules["asyncio"].current_task()
            return calls + origins.get(id(task), [])[:FRAMES_MAX]
        is_standard = code.co_filename.startswith((STANDARD, "<", __file__)) and "-packages/" not in code.co_filename
        if not is_standard:
            calls.append((code, frame.f_lineno or 0))
        frame = frame.f_back
    return calls


def in_thread(origin: Stack, function: Any, arguments: Any, keywords: Any) -> Any:
    return function(*arguments, **keywords)


def patch_tasks(module: Any) -> None:
    original = module.BaseEventLoop.create_task

    def create_task(*arguments: Any, **keywords: Any) -> Any:
        task = original(*arguments, **keywords)
        origins[id(task)] = stack(sys._getframe(1))
        __import__("weakref").finalize(task, origins.pop, id(task), None).atexit = False
        return task

    module.BaseEventLoop.create_task = create_task


def patch_pools(module: Any) -> None:
    original = module.ThreadPoolExecutor.submit

    def submit(*arguments: Any, **keywords: Any) -> Any:
        return original(arguments[0], in_thread, stack(sys._getframe(1)), arguments[1], arguments[2:], keywords)

    module.ThreadPoolExecutor.submit = submit


def source(file: str, line: int) -> str:
    if file not in sources:
        try:
            with open(file, encoding="utf-8", errors="replace") as text:
                sources[file] = text.read().split("\n")
        except OSError:
            sources[file] = []
    return "".join(sources[file][line - 1 : line]).strip()[:200]


def tell(_: int) -> None:
    # An import from here could disturb the program, so modules are patched once it has loaded them.
    for name, patch in [("asyncio.base_events", patch_tasks), ("concurrent.futures.thread", patch_pools)]:
        if name in sys.modules and name not in patched:
            patched.add(name)
            patch(sys.modules[name])
    lines = []
    for code, line in stack(sys._getframe()):
        file, name = code.co_filename, getattr(code, "co_qualname", code.co_name).replace(".<locals>", "")
        # Python doesn't always check whether its bytecode is that of the source.
        first = source(file, code.co_firstlineno)
        is_current = code.co_name.startswith("<") or first.startswith("@") or code.co_name in first
        text = source(file, line) if is_current else ""
        lines.append(f"{os.path.abspath(file)}\t{line if text else 0}\t{name}\t{text}\n")
    os.write(DESCRIPTOR, "".join(lines).encode(errors="replace"))


class PlainLoop(ModuleType):
    """Stands in for `uvloop.loop`, which sends only after the coroutine has gone to sleep."""

    def __getattr__(self, name: str) -> Any:
        if name != "Loop":
            raise AttributeError(name)
        return __import__("asyncio").SelectorEventLoop


try:
    import ctypes
except ImportError:
    pass
else:
    # Python's own handlers would run later, and in the main thread.
    handler = ctypes.CFUNCTYPE(None, ctypes.c_int)(tell)
    ctypes.CDLL(None).signal(SIGNAL, handler)
    # A driver may still send while the interpreter ends, when no callback can run.
    __import__("atexit").register(ctypes.CDLL(None).signal, SIGNAL, ctypes.c_void_p(1))
    sys.modules["uvloop.loop"] = PlainLoop("uvloop.loop")
