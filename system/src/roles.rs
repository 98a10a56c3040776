//! The optional tiers that a lower tier looks for in its deployment.

/// Load balancers.
pub(crate) const BALANCER: &str = "balancer";
/// The usage store.
pub(crate) const USAGE: &str = "usage";
/// Billing.
pub(crate) const BILLING: &str = "batch";
