//! nginx.

use crate::description::Product;

/// Its row.
pub const ROW: Product = Product::plain(&["nginx", "nginx-unprivileged"], &["nginx", "nginx-debug"]);
