# mypy: disable-error-code="import-not-found"
from decimal import Decimal

from base_settings import *  # noqa: F403

INSTALLED_APPS = [
    "django.contrib.auth",
    "django.contrib.contenttypes",
    "django.contrib.sessions",
    "django.contrib.messages",
    "django.contrib.sites",
    "ordered_model",
    "sequences",
    "plans",
]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "APP_DIRS": True,
        "OPTIONS": {"context_processors": ["django.template.context_processors.request"]},
    }
]
SITE_ID = 1
PLANS_CURRENCY = "EUR"
PLANS_TAX = Decimal(19)
PLANS_TAX_COUNTRY = "DE"
PLANS_TAXATION_POLICY = "plans.taxation.eu.EUTaxationPolicy"
PLANS_INVOICE_ISSUER = {
    "issuer_name": "Teapot GmbH",
    "issuer_street": "Hauptstrasse 1",
    "issuer_zipcode": "10115",
    "issuer_city": "Berlin",
    "issuer_country": "DE",
    "issuer_tax_number": "DE123456789",
}
