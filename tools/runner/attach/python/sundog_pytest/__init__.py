"""`sundog test` loads this plugin into pytest, to tag requests with their origin and to report results.

PYTEST_DONT_REWRITE
"""

from __future__ import annotations

import os

import pytest


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    """Attaches in the earliest hook, because a conftest.py can make requests while it loads."""
    if not os.environ.get("_SUNDOG_ATTACH"):
        return
    try:
        from . import run
    except (OSError, ValueError):
        # The run's directory is gone, so there is nobody to report to.
        return

    with run.guarded():
        from . import flows, idle, plugin, transports

        flows.install()
        idle.install()
        transports.install()
        pluginmanager.register(plugin.Plugin())
        run.emit(event="runner", name="pytest")
