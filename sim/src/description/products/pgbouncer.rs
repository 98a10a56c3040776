//! PgBouncer.

use crate::description::Product;

/// Its row.
pub const ROW: Product = Product::plain(&["pgbouncer"], &["pgbouncer"]);
