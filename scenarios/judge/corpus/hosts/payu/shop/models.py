# mypy: disable-error-code="import-not-found"
from payments.models import BasePayment

from payments import PurchasedItem


class Payment(BasePayment):
    def get_success_url(self) -> str:
        return f"/orders/{self.pk}"

    get_failure_url = get_success_url

    def get_purchased_items(self) -> list[PurchasedItem]:
        return [PurchasedItem(name=self.description, quantity=1, price=self.total, currency=self.currency, sku="1")]

    def get_renew_token(self) -> None:
        """No card is stored."""
