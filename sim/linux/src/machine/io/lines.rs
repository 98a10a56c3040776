//! Splits a program's output into lines.

use super::open::FileKind;
use crate::Line;
use crate::machine::host::Host;
use crate::machine::process::Process;
use std::cell::RefCell;
use std::rc::{Rc, Weak};

/// Maximum length; longer lines are split.
const LINE_BYTES_MAX: usize = 64 * 1024;
/// The same for the lines of an SDK or an adapter, which make no sense in parts.
const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// Who gets the lines.
enum Reader {
    Log,
    /// The log too, but its writer closes it after each message, which may lack a line break.
    Messages(Weak<Host>),
    Listener(Rc<dyn Fn(Line<'_>)>),
}

pub(crate) struct Lines {
    /// Whether it is the standard error.
    pub(crate) error: bool,
    /// The incomplete last line.
    begun: RefCell<Vec<u8>>,
    reader: Reader,
}

impl Lines {
    pub(crate) fn new(error: bool) -> Self {
        Self { error, begun: RefCell::default(), reader: Reader::Log }
    }

    pub(crate) fn for_messages(host: &Rc<Host>) -> Self {
        Self { error: false, begun: RefCell::default(), reader: Reader::Messages(Rc::downgrade(host)) }
    }

    pub(crate) fn for_listener(error: bool, listener: Rc<dyn Fn(Line<'_>)>) -> Self {
        Self { error, begun: RefCell::default(), reader: Reader::Listener(listener) }
    }

    pub(crate) fn write(&self, host: &Host, bytes: &[u8]) {
        let most = if matches!(self.reader, Reader::Log) { LINE_BYTES_MAX } else { MESSAGE_BYTES_MAX };
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let mut line = self.begun.borrow_mut();
            line.extend_from_slice(part);
            if part.ends_with(b"\n") || line.len() > most {
                let line = std::mem::take(&mut *line);
                self.say(host, line.strip_suffix(b"\n").unwrap_or(&line));
            }
        }
    }

    fn say(&self, host: &Host, line: &[u8]) {
        let text = String::from_utf8_lossy(line);
        let line = if self.error { Line::Error(&text) } else { Line::Output(&text) };
        match &self.reader {
            Reader::Log | Reader::Messages(_) => host.say(line),
            Reader::Listener(listener) => listener(line),
        }
    }

    /// Reports an incomplete line.
    fn flush(&self, host: &Host) {
        let line = self.begun.take();
        if !line.is_empty() {
            self.say(host, &line);
        }
    }
}

impl Drop for Lines {
    fn drop(&mut self) {
        if let Reader::Messages(host) = &self.reader
            && let Some(host) = host.upgrade().filter(|host| !host.is_over())
        {
            self.flush(&host);
        }
    }
}

impl Process {
    /// Reports the incomplete last line.
    pub(crate) fn flush_lines(&self) {
        for descriptor in self.descriptors.borrow().values() {
            if let FileKind::Lines(lines) = &descriptor.open.kind {
                lines.flush(&self.host);
            }
        }
    }
}
