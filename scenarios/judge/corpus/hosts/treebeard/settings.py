# mypy: disable-error-code="import-not-found"
from base_settings import *  # noqa: F403

INSTALLED_APPS = ["treebeard", "catalog"]
