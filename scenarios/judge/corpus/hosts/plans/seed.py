# mypy: disable-error-code="import-not-found"
from plans.models import Plan, PlanPricing, Pricing

plan = Plan.objects.create(name="Standard", default=True, available=True, visible=True)
for name, days, price in [("Month", 30, 10), ("Year", 365, 100)]:
    PlanPricing.objects.create(plan=plan, pricing=Pricing.objects.create(name=name, period=days), price=price)
