"""Names pytest's tests, selects them, and reports their results."""

from __future__ import annotations

import fnmatch
import hashlib
import os
from collections import Counter
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from .run import ROOT, SETTINGS, emit, error_text, guarded
from .scopes import OUTSIDE_TESTS, Scope, current, running
from .sources import mark_as_test, relative

ID_CHARS = 480
TESTS: list[str] | None = SETTINGS.get("tests")
FILES: list[str] | None = SETTINGS.get("files")
LIFT_TIMEOUTS: bool = SETTINGS.get("lift_timeouts", False)

Wrapper = Generator[None, Any, None]


def _is_selected(test: str) -> bool:
    return TESTS is None or any(test == name or test.endswith(f" > {name}") for name in TESTS)


def _result(status: str, seconds: float = 0, error: object = None) -> dict[str, object]:
    return {
        "status": status,
        "ms": round(seconds * 1000),
        "error": None if error is None else error_text(error),
        "is_assertion": isinstance(error, (AssertionError, pytest.fail.Exception)),
    }


class Plugin:
    def __init__(self) -> None:
        self.ids: dict[pytest.Item, str] = {}
        self.repeats: Counter[str] = Counter()
        # These describe the running test, across its retries.
        self.has_started = False
        self.result: dict[str, object] = {}

    def id_of(self, item: pytest.Item) -> str:
        if item in self.ids:
            return self.ids[item]
        classes = [node.name for node in item.listchain() if isinstance(node, pytest.Class)]
        test = " > ".join([relative(str(item.path)), *classes, item.name])
        if len(test) > ID_CHARS:
            test = f"{test[: ID_CHARS - 12]}... {hashlib.sha256(test.encode(errors='replace')).hexdigest()[:8]}"
        self.repeats[test] += 1
        self.ids[item] = test if self.repeats[test] == 1 else f"{test} #{self.repeats[test]}"
        return self.ids[item]

    @pytest.hookimpl(hookwrapper=True)
    def pytest_load_initial_conftests(self, early_config: pytest.Config) -> Wrapper:
        # Nobody reads the coverage of a quick run, and pytest-cov can take longer than the tests.
        if SETTINGS.get("skips_time"):
            early_config.known_args_namespace.no_cov = True
        yield

    def pytest_ignore_collect(self, collection_path: Path, config: pytest.Config) -> bool | None:
        if FILES is None or not collection_path.is_file():
            return None
        is_test_file = any(fnmatch.fnmatch(collection_path.name, glob) for glob in config.getini("python_files"))
        is_selected = any(relative(os.path.join(ROOT, file)) == relative(str(collection_path)) for file in FILES)
        # False would overrule the suite's own exclusions.
        return True if is_test_file and not is_selected else None

    def pytest_itemcollected(self, item: pytest.Item) -> None:
        with guarded():
            self.id_of(item)
            # A doctest lives in product code.
            if isinstance(item, pytest.Function):
                mark_as_test(str(item.path))

    @pytest.hookimpl(hookwrapper=True)
    def pytest_make_collect_report(self, collector: pytest.Collector) -> Wrapper:
        outcome = yield
        with guarded():
            if outcome.excinfo is None and outcome.get_result().failed:
                error = outcome.get_result().longreprtext.rpartition("\n")[2].removeprefix("E ").strip()
                emit(event="end", test=relative(str(collector.path)), **_result("failed", error=error))

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        with guarded():
            if TESTS is not None:
                config.hook.pytest_deselected(items=[item for item in items if not _is_selected(self.id_of(item))])
                items[:] = [item for item in items if _is_selected(self.id_of(item))]
            if LIFT_TIMEOUTS and config.pluginmanager.hasplugin("rerunfailures"):
                for item in items:
                    item.add_marker(pytest.mark.flaky(reruns=0), append=False)

    @pytest.hookimpl(optionalhook=True, tryfirst=True)
    def pytest_timeout_set_timer(self) -> bool | None:
        """True tells pytest-timeout that the timer is taken care of."""
        return True if LIFT_TIMEOUTS else None

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Wrapper:
        self.has_started, self.result = False, {}
        with running(Scope(self.id_of(item), is_hook=True)):
            yield
        if self.result:
            emit(event="end", test=self.id_of(item), **self.result)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[object]) -> Wrapper:
        # Which test sets up a shared fixture depends on the selection.
        with running(Scope(current().test, is_hook=True) if fixturedef.scope == "function" else OUTSIDE_TESTS):
            yield

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Wrapper:
        if not self.has_started:
            self.has_started = True
            emit(event="start", test=self.id_of(item), file=relative(str(item.path)))
        with running(Scope(self.id_of(item), is_hook=False)):
            yield

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self, call: pytest.CallInfo[None]) -> Wrapper:
        outcome = yield
        with guarded():
            report = outcome.get_result()
            if call.when == "setup":
                self.result = {}
            if self.result.get("status") == "failed" or (report.passed and call.when != "call"):
                return
            error = call.excinfo.value if call.excinfo else report.longreprtext
            self.result = _result(report.outcome, report.duration, error if report.failed else None)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        # The selected tests may belong to a later part of the user's command.
        if TESTS is not None and session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK
