# mypy: disable-error-code="import-not-found"
import os

from base_settings import *  # noqa: F403

INSTALLED_APPS = ["payments", "shop"]
PAYMENT_HOST = "localhost:8000"
PAYMENT_USES_SSL = False
PAYMENT_MODEL = "shop.Payment"
PAYMENT_VARIANTS = {
    "payu": (
        "payments_payu.provider.PayuProvider",
        {
            "base_payu_url": os.environ["PAYU_URL"],
            "pos_id": "300746",
            "client_secret": "secret-of-the-test",
            "second_key": os.environ["PAYU_SECOND_KEY"],
            "get_refund_description": lambda payment, amount: "Refund",
        },
    )
}
