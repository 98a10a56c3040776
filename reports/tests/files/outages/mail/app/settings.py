import os

SECRET_KEY, ALLOWED_HOSTS, ROOT_URLCONF, USE_TZ, USE_I18N = "example", ["*"], "views", True, False
INSTALLED_APPS = ["mailer"]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": "db",
        "NAME": "app",
        "USER": "app",
        "PASSWORD": "example",
        "CONN_MAX_AGE": None,
        "CONN_HEALTH_CHECKS": True,
    }
}
EMAIL_BACKEND, EMAIL_HOST, EMAIL_TIMEOUT = "mailer.backend.DbBackend", os.environ["SMTP_HOST"], 10
MAILER_USE_FILE_LOCK, MAILER_EMPTY_QUEUE_SLEEP = False, 1
