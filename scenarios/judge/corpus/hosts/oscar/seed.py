# mypy: disable-error-code="import-not-found"
from oscar.apps.catalogue.models import ProductClass
from oscar.apps.partner.models import Partner

ProductClass.objects.create(name="Goods")
Partner.objects.create(name="Warehouse")
