//! Lets a client read what programs log.

use std::cell::RefCell;

type Listener = Box<dyn FnMut(&str)>;

thread_local! {
    /// Each world has its own thread.
    static LISTENER: RefCell<Option<Listener>> = const { RefCell::new(None) };
}

/// Calls `listener` with each line, on the node that logs it. Secrets aren't masked yet.
pub fn listen(listener: impl FnMut(&str) + 'static) {
    LISTENER.set(Some(Box::new(listener)));
}

pub(crate) fn pass_on(line: &str) {
    LISTENER.with_borrow_mut(|listener| listener.iter_mut().for_each(|listener| listener(line)));
}
