"""Fixtures for pytest, which loads them when this package is installed. Each xdist worker has its own localnets."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from . import Localnet


@pytest.fixture(scope="session")
def localnet_options() -> dict[str, Any]:
    """The options of the `localnet` fixture. Override it in conftest.py."""
    return {}


@pytest.fixture(scope="session")
def localnet(localnet_options: dict[str, Any]) -> Iterator[Localnet]:
    """A localnet that all tests share. It starts when the first test needs it."""
    with Localnet(**localnet_options) as shared:
        yield shared


@pytest.fixture
def start_localnet() -> Iterator[Callable[..., Localnet]]:
    """Starts a localnet for one test, such as one that injects faults. Takes the options of `Localnet`."""
    with ExitStack() as started:
        yield lambda **options: started.enter_context(Localnet(**options))
