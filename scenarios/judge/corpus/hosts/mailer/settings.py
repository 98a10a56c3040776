# mypy: disable-error-code="import-not-found"
import os
import tempfile

from base_settings import *  # noqa: F403

INSTALLED_APPS = ["mailer"]
# Django 2.2 can't use time zones with psycopg2 2.9.
USE_TZ = False
TIME_ZONE = "UTC"
EMAIL_BACKEND = "mailer.backend.DbBackend"
EMAIL_HOST = os.environ["EMAIL_HOST"]
EMAIL_PORT = 1025
MAILER_LOCK_PATH = os.path.join(tempfile.gettempdir(), "send_mail")
