//! A value of Redis with its nesting, from which messages are read.

use crate::text::lossy;
use crate::{MAX_BATCH, PART_COST};

#[derive(Debug, Default)]
pub(super) enum Node {
    #[default]
    Nil,
    Text(Vec<u8>),
    Error(String),
    /// Also a map, as its keys and values in turn.
    List(Vec<Node>),
    /// In place of a value that exceeds the limit.
    TooLong,
}

impl Node {
    pub(super) fn items(&self) -> &[Self] {
        if let Self::List(items) = self { items } else { &[] }
    }

    pub(super) fn bytes(&self) -> &[u8] {
        if let Self::Text(bytes) = self { bytes } else { &[] }
    }

    pub(super) fn text(&self) -> String {
        lossy(self.bytes())
    }

    pub(super) fn is(&self, word: &str) -> bool {
        self.bytes().eq_ignore_ascii_case(word.as_bytes())
    }
}

/// Builds one value after the other.
#[derive(Default)]
pub(super) struct Tree {
    open: Vec<Vec<Node>>,
    whole: Node,
    size: usize,
}

impl Tree {
    pub(super) fn begin_list(&mut self) {
        self.open.push(Vec::new());
    }

    pub(super) fn end_list(&mut self, is_attribute: bool) {
        if let Some(items) = self.open.pop().filter(|_| !is_attribute) {
            self.add(Node::List(items));
        }
    }

    pub(super) fn add(&mut self, node: Node) {
        let length = if let Node::Error(error) = &node { error.len() } else { node.bytes().len() };
        self.size = self.size.saturating_add(PART_COST + length);
        match self.open.last_mut() {
            _ if self.size > MAX_BATCH => self.whole = Node::TooLong,
            Some(items) => items.push(node),
            None => self.whole = node,
        }
    }

    pub(super) fn finish(&mut self) -> Node {
        std::mem::take(self).whole
    }
}
