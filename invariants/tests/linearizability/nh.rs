//! Reads public histories in the format of the folder `histories`: a header `#nh1 <model> <initial>`, then
//! one operation per line, separated by tabs: process, call, return (`-` if none), operation, arguments.

#[path = "../../../sim/tests/common/skip.rs"]
mod skip;

use std::path::{Path, PathBuf};

use hogwash_invariants::linearizability::models::{Register, RegisterCall, RegisterReturn};
use hogwash_invariants::linearizability::{
    Checker, History, HistoryOf, Interval, OrderError, Verdict, validate,
};

/// The history of a register.
#[derive(Debug)]
pub(crate) struct Recorded {
    pub(crate) register: Register<i64>,
    pub(crate) history: HistoryOf<Register<i64>>,
}

/// One line of the manifest.
#[derive(Debug)]
pub(crate) struct Known {
    pub(crate) file: String,
    pub(crate) is_linearizable: bool,
    /// Porcupine's time, if known.
    pub(crate) porcupine_ns: Option<u64>,
}

/// The folder of histories: `HOGWASH_HISTORIES`, or the one next to the workspace. `None`, after a message,
/// if the latter doesn't exist.
pub(crate) fn folder() -> Option<PathBuf> {
    if let Some(folder) = std::env::var_os("HOGWASH_HISTORIES") {
        return Some(PathBuf::from(folder));
    }
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../shared/histories");
    if folder.join("MANIFEST.tsv").is_file() {
        return Some(folder);
    }
    skip::skip(format_args!(
        "there are no histories at `{}`; set HOGWASH_HISTORIES to a folder with a MANIFEST.tsv to check them",
        folder.display()
    ));
    None
}

/// The lines of the folder's manifest that are about a register.
pub(crate) fn manifest(folder: &Path) -> Vec<Known> {
    let path = folder.join("MANIFEST.tsv");
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| {
        panic!("cannot read `{}`: {error}; does HOGWASH_HISTORIES point at it?", path.display())
    });
    let mut known = Vec::new();
    for line in text.lines().skip(1).filter(|line| !line.trim().is_empty()) {
        let fields: Vec<&str> = line.split('\t').collect();
        if !fields[1].contains("cas-register") {
            continue;
        }
        known.push(Known {
            file: fields[0].to_owned(),
            is_linearizable: match fields[3] {
                "ok" => true,
                "bad" => false,
                other => panic!("`{other}` is no verdict, in line `{line}`: `ok` or `bad` is expected"),
            },
            porcupine_ns: fields.get(4).and_then(|field| field.parse().ok()),
        });
    }
    known
}

/// Reads one history.
pub(crate) fn read(path: &Path) -> Recorded {
    let text = std::fs::read_to_string(path)
        .unwrap_or_else(|error| panic!("cannot read `{}`: {error}", path.display()));
    parse(&text).unwrap_or_else(|error| panic!("`{}`: {error}", path.display()))
}

/// Reads the text of one history.
pub(crate) fn parse(text: &str) -> Result<Recorded, String> {
    let mut lines = text.lines();
    let header: Vec<&str> = lines.next().unwrap_or_default().split('\t').collect();
    let ["#nh1", model, initial] = header.as_slice() else {
        return Err("the first line is not `#nh1 <model> <initial>`".to_owned());
    };
    let mut names = Names::default();
    let initial = names.value_or_nil(initial);
    let mut rows = Vec::new();
    for line in lines.filter(|line| !line.trim().is_empty() && !line.starts_with('#')) {
        rows.push(Row::parse(line).ok_or_else(|| format!("line `{line}` is no operation"))?);
    }
    if !["etcd", "casreg"].contains(model) {
        return Err(format!("model `{model}` is no register"));
    }
    let register = initial.map_or_else(Register::new, Register::holding);
    Ok(Recorded { register, history: history(&rows, |row| register_operation(row, &mut names))? })
}

impl Recorded {
    /// Checks the history, and validates an order.
    pub(crate) fn check(&self, checker: Checker) -> Result<Verdict, OrderError> {
        let verdict = checker.check(&self.register, &self.history);
        if let Verdict::Linearizable { order } = &verdict {
            validate(&self.register, &self.history, order)?;
        }
        Ok(verdict)
    }
}

struct Row<'t> {
    called_at: u64,
    returned_at: Option<u64>,
    operation: &'t str,
    arguments: Vec<&'t str>,
}

impl<'t> Row<'t> {
    fn parse(line: &'t str) -> Option<Self> {
        let mut fields = line.trim_end_matches('\r').split('\t').skip(1);
        let called_at = fields.next()?.parse().ok()?;
        let returned_at = match fields.next()? {
            "-" => None,
            field => Some(field.parse().ok()?),
        };
        Some(Self { called_at, returned_at, operation: fields.next()?, arguments: fields.collect() })
    }

    fn argument(&self, index: usize) -> Result<&'t str, String> {
        self.arguments.get(index).copied().ok_or_else(|| format!("`{}` lacks an argument", self.operation))
    }

    /// The field with the answer; `None` if missing or unknown.
    fn answer(&self, index: usize) -> Option<&'t str> {
        self.arguments.get(index).copied().filter(|answer| self.returned_at.is_some() && *answer != "?")
    }

    fn unknown<T>(&self) -> Result<T, String> {
        Err(format!("`{} {}` is no operation of this model", self.operation, self.arguments.join(" ")))
    }
}

fn history<Call, Return>(
    rows: &[Row<'_>],
    mut operation: impl FnMut(&Row<'_>) -> Result<(Call, Option<Return>), String>,
) -> Result<History<Call, Return>, String> {
    let mut intervals = Vec::with_capacity(rows.len());
    for row in rows {
        let (call, returned) = operation(row)?;
        let returned = returned.filter(|_| row.returned_at.is_some());
        intervals.push(Interval { call, returned, called_at: row.called_at, returned_at: row.returned_at });
    }
    History::from_intervals(intervals).map_err(|error| error.to_string())
}

/// Numbers for other values.
#[derive(Default)]
struct Names(Vec<String>);

impl Names {
    fn value(&mut self, text: &str) -> i64 {
        text.parse().unwrap_or_else(|_| {
            let index = self.0.iter().position(|name| name == text).unwrap_or_else(|| {
                self.0.push(text.to_owned());
                self.0.len() - 1
            });
            i64::MIN + i64::try_from(index).expect("a history has fewer names")
        })
    }

    fn value_or_nil(&mut self, text: &str) -> Option<i64> {
        (text != "n").then(|| self.value(text))
    }
}

type Parsed<Call, Return> = Result<(Call, Option<Return>), String>;

fn register_operation(row: &Row<'_>, names: &mut Names) -> Parsed<RegisterCall<i64>, RegisterReturn<i64>> {
    Ok(match row.operation {
        "r" => {
            let returned = row.answer(0).map(|answer| RegisterReturn::Value(names.value_or_nil(answer)));
            (RegisterCall::Read, returned)
        }
        "w" => (RegisterCall::Write(names.value(row.argument(0)?)), Some(RegisterReturn::Written)),
        "cas" => {
            let expected = names.value_or_nil(row.argument(0)?);
            let new = names.value(row.argument(1)?);
            let returned = match row.answer(2) {
                None => None,
                Some("ok") => Some(RegisterReturn::Exchanged),
                Some("fail") => Some(RegisterReturn::Kept),
                Some(_) => return row.unknown(),
            };
            (RegisterCall::CompareAndSet { expected, new }, returned)
        }
        _ => return row.unknown(),
    })
}
