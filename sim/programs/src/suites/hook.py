"""Reports each test of pytest or unittest to hogwash as a fact, and runs only the tests that hogwash has chosen.

PYTEST_DONT_REWRITE
"""

from __future__ import annotations

import json
import os
import signal
import sys

TYPE_CHECKING = False

if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

IS_PYTEST = "hogwash_tests" in os.environ.get("PYTEST_PLUGINS", "")
ONLY = os.environ.pop("HOGWASH_TESTS", "").splitlines()
SKIPPED = os.environ.pop("HOGWASH_SKIP_TESTS", "").splitlines()
# Tells these facts from what tests print.
MARKER = "\x1e"
# Runners and tests replace the standard error later.
OUTPUT = os.dup(2)
PROCESS = os.getpid()
# Tests may replace these too.
write, dumps, getpid = os.write, json.dumps, os.getpid
# By test, its step and its detail so far.
results: dict[str, tuple[str, str]] = {}


class Loaded(Warning):
    """PYTHONWARNINGS names it, so that Python imports this module."""


def say(fact: str, **fields: str) -> None:
    if getpid() == PROCESS:
        write(OUTPUT, (MARKER + dumps({"fact": fact, **fields}) + "\n").encode())


def spare_thread_starts(probe: Any) -> None:
    """The code that starts and ends a thread would get most stalls of a short test."""
    sample = probe.sample

    def sample_elsewhere(frame: Any, offset: int) -> int:
        caller = frame
        while caller and caller.f_globals.get("__name__") == "threading":
            if caller.f_code.co_name in ("__init__", "start", "_bootstrap"):
                return 0
            caller = caller.f_back
        return int(sample(frame, offset))

    probe.sample = sample_elsewhere


def begin(name: str) -> None:
    probe: Any = sys.modules.get("hogwash_probe")
    if probe:
        if probe.sample.__module__ != __name__:
            spare_thread_starts(probe)
        # The probe for stalls forgets the lines that earlier tests have passed.
        probe.skips.clear()
    say("test", name=name, step="begin")


def note(name: str, step: str, detail: str) -> None:
    """The first failure stands."""
    if results.get(name, ("",))[0] != "fail":
        results[name] = (step, detail[:4000])


def end(name: str) -> None:
    step, detail = results.pop(name, ("pass", ""))
    say("test", name=name, step=step, detail=detail)


def is_wanted(name: str) -> bool:
    return (not ONLY or name in ONLY) and name not in SKIPPED


def report_threads(_: int, interrupted: Any) -> None:
    import threading

    frames = {**sys._current_frames(), threading.get_ident(): interrupted}
    for thread in threading.enumerate():
        frame, calls = frames.get(thread.ident or 0), []
        while frame:
            calls.append(f"{frame.f_code.co_name}\t{frame.f_code.co_filename}\t{frame.f_lineno or 1}")
            frame = frame.f_back
        say("waiter", thread=f"thread {thread.name}", wait="waits", stack=" <- ".join(calls[:40]))


def pytest_collection_modifyitems(items: list[Any]) -> None:
    items[:] = [item for item in items if is_wanted(item.nodeid)]


def pytest_collection_finish(session: Any) -> None:
    for item in session.items:
        say("test", name=item.nodeid, step="list")


def pytest_runtest_logstart(nodeid: str) -> None:
    begin(nodeid)


def pytest_runtest_logreport(report: Any) -> None:
    # A plugin that repeats failed tests calls their outcome `rerun`.
    if report.outcome in ("failed", "rerun"):
        crash = getattr(report.longrepr, "reprcrash", None)
        detail = f"{os.path.basename(crash.path)}:{crash.lineno}: {crash.message}" if crash else report.longreprtext
        note(report.nodeid, "fail", detail)
    elif report.skipped and not hasattr(report, "wasxfail"):
        note(report.nodeid, "skip", str(report.longrepr[-1] if isinstance(report.longrepr, tuple) else ""))


def pytest_runtest_logfinish(nodeid: str) -> None:
    end(nodeid)


def reason(error: Any) -> str:
    """An exception, after the innermost place outside unittest."""
    kind, value, trace = error
    place = ""
    while trace:
        if "__unittest" not in trace.tb_frame.f_globals:
            place = f"{os.path.basename(trace.tb_frame.f_code.co_filename)}:{trace.tb_lineno}: "
        trace = trace.tb_next
    return f"{place}{kind.__name__}: {value}"


def watch_unittest() -> None:
    import unittest

    # Tests that run other tests have results of their own, which don't count.
    outermost: list[Any] = []
    running: list[str] = []

    def name_of(test: Any) -> str:
        name = str(getattr(test, "test_case", test).id())
        return name[len("__main__.") :] if name.startswith("__main__.") else name

    def hear(method: str, test: Any, arguments: tuple[Any, ...]) -> None:
        name = name_of(test)
        if method == "startTest":
            running.append(name)
            return begin(name)
        if method == "stopTest":
            return end(running.pop()) if running else None
        if method == "addSkip" and not hasattr(test, "test_case"):
            note(name, "skip", str(arguments[0]))
        elif method == "addUnexpectedSuccess":
            note(name, "fail", "it is expected to fail, and has passed")
        elif method != "addSkip" and arguments[-1]:
            note(name, "fail", reason(arguments[-1]))
        # The setup of a class or a module is no test that has begun.
        return None if running else end(name)

    def watch(method: str) -> None:
        original = getattr(unittest.TestResult, method)

        def watched(result: Any, test: Any, *arguments: Any) -> Any:
            outermost.extend([] if outermost else [result])
            if result is outermost[0]:
                hear(method, test, arguments)
            return original(result, test, *arguments)

        setattr(unittest.TestResult, method, watched)

    def flat(test: Any) -> Iterator[Any]:
        if isinstance(test, unittest.TestSuite):
            for part in test:
                yield from flat(part)
        elif not (ONLY or SKIPPED) or is_wanted(name_of(test)):
            yield test

    def run_chosen(runner: Any, test: Any) -> Any:
        if running:
            return run(runner, test)
        outermost.clear()
        chosen = list(flat(test))
        names = [name_of(one) for one in chosen if isinstance(one, unittest.TestCase)]
        for name in names:
            say("test", name=name, step="list")
        suite = unittest.TestSuite(chosen) if ONLY or SKIPPED else test
        # A suite lets go of each test that has run.
        del chosen
        result = run(runner, suite)
        # A test never begins if the setup of its class or module is skipped.
        for name in [] if result.shouldStop else names:
            say("test", name=name, step="done")
        return result

    for method in "startTest stopTest addError addFailure addSubTest addSkip addUnexpectedSuccess".split():
        watch(method)
    run = unittest.TextTestRunner.run
    unittest.TextTestRunner.run = run_chosen  # type: ignore[assignment,method-assign]


# The programs that tests start aren't the suite.
for variable in ("PYTEST_PLUGINS", "PYTHONWARNINGS"):
    others = [part for part in os.environ.pop(variable, "").split(",") if part and "hogwash_tests" not in part]
    os.environ.update({variable: ",".join(others)} if others else {})
signal.signal(signal.SIGPWR, report_threads)
if not IS_PYTEST:
    watch_unittest()
