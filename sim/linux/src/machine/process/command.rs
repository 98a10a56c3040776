//! Reports processes as [commands](crate::commands).

use super::{FIRST, Process};
use crate::End;
use crate::commands::{self, Command};

impl Process {
    fn words(&self) -> Vec<String> {
        self.machines("cmdline").split_terminator('\0').map(str::to_owned).collect()
    }

    /// It has executed a program, which may overwrite its arguments later.
    pub(super) fn begin_command(&self) {
        if commands::are_watched() {
            self.family.command.set(Some((self.words(), sim::control::now())));
        }
    }

    pub(super) fn end_command(&self, end: End) {
        let parent = |process: &Self| self.host.process(process.parent.get());
        let is_failed_fork = matches!(end, End::Exited(1..)) && !self.family.has_executed.get();
        if let Some(parent) = parent(self).filter(|_| is_failed_fork && commands::are_watched()) {
            let (count, failed) = (self.family.predecessors.get() + 1, &parent.family.failed_children);
            failed.set(count.max(failed.get()));
            commands::set_failed_forks(self.host.me, failed.get());
        }
        let Some((words, begun)) = self.family.command.take() else { return };
        let ancestors = Vec::from_iter(std::iter::successors(parent(self), |ancestor| parent(ancestor)));
        // Health checks and probes run beside the program.
        if ancestors.last().is_some_and(|oldest| oldest.number == FIRST) {
            let callers = ancestors.iter().map(|ancestor| ancestor.words()).collect();
            let span = [begun, sim::control::now()];
            commands::add(
                self.host.me,
                Command { words, callers, span, end, has_locked: self.has_locked.get() },
            );
        }
    }
}
