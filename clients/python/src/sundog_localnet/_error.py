"""The package's one exception."""


class LocalnetError(Exception):
    """A localnet operation failed.

    The message says why, mostly in the words of the `sundog` program.
    """

    # Tracebacks and pickles use the public name.
    __module__ = "sundog_localnet"
