"""Reports each test of pytest or unittest to hogwash as a fact, and runs only the tests that hogwash has chosen.

PYTEST_DONT_REWRITE
"""

from __future__ import annotations

import importlib
import json
import os
import signal
import sys

TYPE_CHECKING = False

if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

IS_PYTEST = "hogwash_tests" in os.environ.get("PYTEST_PLUGINS", "")
# A worker of pytest-xdist only chooses tests. Its controller reports them.
IS_WORKER = bool(os.environ.pop("HOGWASH_WORKER", ""))
CHOICE = {name: os.environ.pop(name, "") for name in ("HOGWASH_TESTS", "HOGWASH_SKIP_TESTS")}
ONLY, SKIPPED = (names.splitlines() for names in CHOICE.values())
# Tells these facts from what tests print.
MARKER = "\x1e"
# Runners and tests replace the standard error later.
OUTPUT = os.dup(2)
PROCESS = os.getpid()
# Tests may replace these too.
write, dumps, getpid = os.write, json.dumps, os.getpid
# By test, its step and its detail so far.
results: dict[str, tuple[str, str]] = {}
# Whether pytest runs tests although a file can't be collected, and whether a worker has listed them.
goes_on = is_listed = False


class Loaded(Warning):
    """PYTHONWARNINGS names it, so that Python imports this module."""


def say(fact: str, **fields: str) -> None:
    if getpid() == PROCESS and not IS_WORKER:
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


def pytest_sessionstart(session: Any) -> None:
    global goes_on
    config = session.config
    goes_on = config.option.continue_on_collection_errors or config.pluginmanager.has_plugin("dsession")


def pytest_xdist_setupnodes() -> None:
    plugins = filter(None, [os.environ.get("PYTEST_PLUGINS"), __name__])
    os.environ.update(CHOICE, HOGWASH_WORKER="1", PYTEST_PLUGINS=",".join(plugins))


def pytest_xdist_node_collection_finished(ids: list[str]) -> None:
    global is_listed
    for name in [] if is_listed else ids:
        say("test", name=name, step="list")
    is_listed = True


def why_skipped(report: Any) -> str:
    return str(report.longrepr[-1] if isinstance(report.longrepr, tuple) else "")


def pytest_collectreport(report: Any) -> None:
    if report.skipped:
        say("test", name=report.nodeid, step="skip", detail=why_skipped(report))
    elif report.failed and goes_on:
        say("test", name=report.nodeid, step="fail", detail="".join(report.longreprtext.splitlines()[-1:]))


def pytest_collection_modifyitems(items: list[Any]) -> None:
    items[:] = [item for item in items if is_wanted(item.nodeid)]


def pytest_collection_finish(session: Any) -> None:
    for item in session.items:
        say("test", name=item.nodeid, step="list")


def pytest_runtest_logstart(nodeid: str) -> None:
    begin(nodeid)
    note(nodeid, "skip", "it was never called")


def pytest_runtest_logreport(report: Any) -> None:
    # A plugin that repeats failed tests calls their outcome `rerun`.
    if report.outcome in ("failed", "rerun"):
        crash = getattr(report.longrepr, "reprcrash", None)
        detail = f"{os.path.basename(crash.path)}:{crash.lineno}: {crash.message}" if crash else report.longreprtext
        note(report.nodeid, "fail", detail)
    elif report.skipped and not hasattr(report, "wasxfail"):
        note(report.nodeid, "skip", why_skipped(report))
    elif report.when == "call":
        note(report.nodeid, "pass", "")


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
    runners: list[Any] = []

    def is_subtest(test: Any) -> bool:
        return isinstance(test, unittest.case._SubTest)  # type: ignore[attr-defined]

    def name_of(test: Any) -> str:
        name = str((test.test_case if is_subtest(test) else test).id())
        return name[len("__main__.") :] if name.startswith("__main__.") else name

    def hear(method: str, test: Any, arguments: tuple[Any, ...]) -> None:
        name = name_of(test)
        if method == "startTest":
            running.append(name)
            return begin(name)
        if method == "stopTest":
            return end(running.pop()) if running else None
        if method == "addSkip" and not is_subtest(test):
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

    def choose(suite: Any) -> Iterator[str]:
        """Removes the other tests in place, since a suite may have a setup of its own."""
        if ONLY or SKIPPED:
            suite._tests = [one for one in suite if not isinstance(one, unittest.TestCase) or is_wanted(name_of(one))]
        for test in suite:
            if isinstance(test, unittest.BaseTestSuite):
                yield from choose(test)
            elif isinstance(test, unittest.TestCase):
                yield name_of(test)

    def run_chosen(runner: Any, test: Any) -> Any:
        if running or runners:
            return run(runner, test)
        outermost.clear()
        suite: Any = test if isinstance(test, unittest.BaseTestSuite) else unittest.TestSuite([test])
        names = list(choose(suite))
        for name in names:
            say("test", name=name, step="list")
        runners.append(runner)
        try:
            result = run(runner, suite)
        finally:
            runners.clear()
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
# With any option for warnings, unittest wouldn't turn on those that Python hides.
sys.warnoptions = [option for option in sys.warnoptions if "hogwash_tests" not in option]
if not IS_WORKER:
    signal.signal(signal.SIGPWR, report_threads)
if IS_PYTEST:
    optional = importlib.import_module("pytest").hookimpl(optionalhook=True)
    optional(pytest_xdist_setupnodes)
    optional(pytest_xdist_node_collection_finished)
else:
    watch_unittest()
