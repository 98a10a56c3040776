# mypy: disable-error-code="import-not-found"
import oscar
from base_settings import *  # noqa: F403
from base_settings import DATABASES
from oscar.defaults import *  # noqa: F403

DATABASES["default"]["ATOMIC_REQUESTS"] = True
INSTALLED_APPS = oscar.INSTALLED_APPS
SILENCED_SYSTEM_CHECKS = ["admin.E403", "admin.E408", "admin.E409", "admin.E410"]
SITE_ID = 1
HAYSTACK_CONNECTIONS = {"default": {"ENGINE": "haystack.backends.simple_backend.SimpleEngine"}}
OSCAR_INITIAL_ORDER_STATUS = "Pending"
OSCAR_ORDER_STATUS_PIPELINE = {"Pending": ("Shipped", "Cancelled"), "Shipped": (), "Cancelled": ()}
