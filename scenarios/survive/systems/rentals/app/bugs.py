"""The planted bug, if any. bugs.toml lists them."""

import os


def bug(name: str) -> bool:
    return os.environ.get("BUG") == name
