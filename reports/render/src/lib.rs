//! Writers for what people read: terminal colours, HTML, Markdown, and numbers.

pub mod figures;
pub mod markdown;
pub mod markup;
pub mod terminal;
