//! The results of a campaign so far, a line of JSON each, so that the next command continues. Only one command may have it open.
#![expect(clippy::disallowed_methods, reason = "the journal is a file of the machine")]

use crate::error::{ScenarioError, cannot};
use crate::identity::{self, Input, Inputs};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};

/// A locked journal. The default one keeps nothing.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Journal {
    path: PathBuf,
    file: Option<File>,
    /// Why it takes no more lines. The last one may be incomplete then.
    error: Option<String>,
    /// The number of inputs that this command has written.
    inputs: usize,
}

impl Journal {
    /// Opens or creates the journal of `what`, such as a `batch`. A full disk is no reason not to test, so one that can't be written
    /// opens too, and fails at [`Self::check`].
    ///
    /// # Errors
    /// If another command has it open.
    pub fn open(path: &Path, what: &str) -> Result<Self, ScenarioError> {
        let (file, error) = match locked(path) {
            Ok(file) => (Some(file), None),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                let reason = format!(
                    "another hogwash is at work on this {what}; wait until it is done, or give this one another `--store`"
                );
                return Err(ScenarioError::File { what: "use", path: path.display().to_string(), reason });
            }
            Err(error) => (None, Some(error.to_string())),
        };
        Ok(Self { path: path.to_owned(), file, error, inputs: 0 })
    }

    /// Calls `each` for the whole lines of the journal at `path`, apart from those with the inputs of its runs, which it returns.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn read(path: &Path, each: &mut dyn FnMut(&[u8])) -> Result<Vec<Input>, ScenarioError> {
        let mut inputs = Vec::new();
        let mut sort = |line: &[u8]| match line
            .starts_with(br#"{"inputs""#)
            .then(|| serde_json::from_slice::<identity::Line>(line))
        {
            Some(Ok(line)) => inputs.extend(line.inputs),
            _ => each(line),
        };
        File::open(path)
            .and_then(|file| lines(&file, &mut sort))
            .map_err(|error| cannot("read", path, &error))?;
        Ok(inputs)
    }

    /// Calls `each` for its results, if its first line is `header` and they aren't stale. Otherwise it begins anew.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn resume<T: DeserializeOwned>(
        &mut self,
        header: &impl Serialize,
        is_stale: bool,
        each: &mut dyn FnMut(T),
    ) -> Result<(), ScenarioError> {
        let (first, mut is_same) = (json(header), None);
        if self.file.is_some() && !is_stale {
            Self::read(&self.path, &mut |line| match is_same {
                None => is_same = Some(line == first.trim_end().as_bytes()),
                Some(true) => serde_json::from_slice(line).into_iter().for_each(&mut *each),
                Some(false) => {}
            })?;
        }
        if is_same != Some(true) {
            self.restart(header);
        }
        Ok(())
    }

    /// Replaces all its lines with `header`.
    pub fn restart(&mut self, header: &impl Serialize) {
        self.write(|mut file| file.set_len(0).and_then(|()| file.write_all(json(header).as_bytes())));
    }

    /// Gives the journal at `path` the results of all `others` that have the header of the first.
    ///
    /// # Errors
    /// If one can't be read, or it can't be written.
    pub fn join(path: &Path, others: &[PathBuf]) -> Result<(), ScenarioError> {
        let (mut journal, mut all) = (Self::open(path, "merge")?, Vec::<Vec<u8>>::new());
        for other in others {
            let mut own = Vec::new();
            File::open(other)
                .and_then(|file| lines(&file, &mut |line| own.push([line, b"\n"].concat())))
                .map_err(|error| cannot("read", other, &error))?;
            if all.is_empty() || all.first() == own.first() {
                all.extend(own.into_iter().skip(usize::from(!all.is_empty())));
            }
        }
        journal.write(|mut file| file.set_len(0).and_then(|()| file.write_all(&all.concat())));
        journal.check()
    }

    /// Adds `line`, after those of the `inputs` that it lacks.
    ///
    /// # Errors
    /// If this line or an earlier one can't be written.
    pub fn add(&mut self, line: &impl Serialize, inputs: &Inputs) -> Result<(), ScenarioError> {
        if self.file.is_some() {
            let text =
                inputs.line(&mut self.inputs).map(|line| json(&line)).unwrap_or_default() + &json(line);
            self.write(|mut file| file.write_all(text.as_bytes()));
        }
        self.check()
    }

    fn write(&mut self, change: impl FnOnce(&File) -> io::Result<()>) {
        if let (Some(file), None) = (&self.file, &self.error) {
            self.error = change(file).err().map(|error| error.to_string());
        }
    }

    /// # Errors
    /// If it can't be written.
    pub fn check(&self) -> Result<(), ScenarioError> {
        let path = || self.path.display().to_string();
        self.error
            .clone()
            .map_or(Ok(()), |reason| Err(ScenarioError::File { what: "write", path: path(), reason }))
    }

    /// Gives it its [finished](Self::finished) name: it can be merged, and the same command starts from the beginning.
    ///
    /// # Errors
    /// If it can't be renamed.
    pub fn finish(self) -> Result<(), ScenarioError> {
        let renamed =
            self.file.iter().try_for_each(|_| std::fs::rename(&self.path, Self::finished(&self.path)));
        renamed.map_err(|error| cannot("write", &self.path, &error))
    }

    /// Where the journal at `path` is once it is finished.
    pub fn finished(path: &Path) -> PathBuf {
        path.with_extension("done.jsonl")
    }

    /// Whether `path` is that of a finished journal.
    pub fn is_finished(path: &Path) -> bool {
        path.to_string_lossy().ends_with(".done.jsonl")
    }

    /// The journals in `folder`, sorted by name.
    pub fn all(folder: &Path) -> Vec<PathBuf> {
        let paths = folder.read_dir().into_iter().flatten().flatten().map(|file| file.path());
        let mut paths =
            Vec::from_iter(paths.filter(|path| path.extension().is_some_and(|own| own == "jsonl")));
        paths.sort();
        paths
    }

    /// Removes the journal at `path`, unless another command has it open. Returns whether it had any result.
    pub fn remove(path: &Path) -> bool {
        let Some(journal) = path.exists().then(|| Self::open(path, "").ok()).flatten() else { return false };
        let has_lines = journal.path.metadata().is_ok_and(|file| file.len() > 0);
        std::fs::remove_file(path).is_ok() && has_lines
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        // A forked process may still have a copy of the descriptor, which would keep the lock.
        self.file.iter().for_each(|file| drop(file.unlock()));
    }
}

/// The file at `path` with its lock, and without the incomplete line of a killed process, which would swallow the next one.
fn locked(path: &Path) -> io::Result<File> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    loop {
        let file = OpenOptions::new().read(true).append(true).create(true).open(path)?;
        // Some file systems have no locks.
        if let Err(TryLockError::WouldBlock) = file.try_lock() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        // The command that had the lock may have finished the journal meanwhile.
        if path.exists() {
            file.set_len(lines(&file, &mut |_| ())?)?;
            return Ok(file);
        }
    }
}

/// Calls `each` for the lines of `file`, except an incomplete last one. Returns their length in bytes.
fn lines(file: &File, each: &mut dyn FnMut(&[u8])) -> io::Result<u64> {
    let (mut reader, mut line, mut length) = (BufReader::new(file), Vec::new(), 0);
    loop {
        line.clear();
        let read = reader.read_until(b'\n', &mut line)?;
        let Some(whole) = line.strip_suffix(b"\n") else { return Ok(length) };
        length += u64::try_from(read).unwrap_or(0);
        each(whole);
    }
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("a journal is JSON") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_journal_has_one_writer_and_continues_only_under_its_header() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.jsonl");
        let resume = |header: &str| {
            let (mut journal, mut results) = (Journal::open(&path, "batch").unwrap(), Vec::<u8>::new());
            journal.resume(&header, false, &mut |result| results.push(result)).unwrap();
            journal.add(&results.len(), &Inputs::default()).unwrap();
            (journal, results)
        };
        std::fs::write(&path, "\"a\"\n7\n[half a li").unwrap();
        let (held, results) = resume("a");
        assert!(results == [7] && Journal::open(&path, "batch").is_err() && !Journal::remove(&path));
        drop(held);
        assert_eq!(resume("a").1, [7, 1]);
        assert_eq!(resume("b").1, [0; 0]);
    }
}
