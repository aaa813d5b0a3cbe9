"""The result of `Localnet.status`."""

from dataclasses import dataclass
from typing import Any

from ._error import LocalnetError


@dataclass(frozen=True)
class NodeStatus:
    """A node's progress. The slots are None if it does not respond."""

    name: str
    health: str
    """`ok`, `down`, or the error from `getHealth`."""
    processed: int | None
    confirmed: int | None
    finalized: int | None


@dataclass(frozen=True)
class Cause:
    """One reason why a cluster is not healthy."""

    cause: str
    """A stable name, such as `stake_offline`."""
    text: str


@dataclass(frozen=True)
class Status:
    """The cluster's diagnosis, as `sundog localnet status` prints it."""

    state: str
    """`starting`, `healthy`, `degraded` or `halted`."""
    causes: list[Cause]
    """Root causes come first."""
    fix: list[str]
    """The commands that fix it, in order."""
    nodes: list[NodeStatus]


def parse_status(report: list[Any]) -> Status:
    diagnosis = report[0]["cluster"]
    if not diagnosis:
        raise LocalnetError("the localnet has no diagnosis yet; try again in a moment")
    causes = [Cause(cause["cause"], cause["text"]) for cause in diagnosis["causes"]]
    nodes = [
        NodeStatus(node["name"], node["health"], node["processed"], node["confirmed"], node["finalized"])
        for node in report
    ]
    return Status(diagnosis["state"], causes, diagnosis["fix"], nodes)
