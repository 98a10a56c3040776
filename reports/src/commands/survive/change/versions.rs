//! Reads both versions of a system, and compares them.

use crate::commands::survive::described::{Described, described_as, own_files};
use crate::commands::survive::{SurviveArgs, say};
use crate::program::Program;
use anyhow::{Context, Result, bail, ensure};
use import::change::{Checkout, Comparison, Declared, Description, Diff, compare, is_revision};
use import::{Charts, Images, ProjectFile};
use judge::change::{AcceptLines, Change};
use scenarios::dump::DumpFile;
use sim::plan::Plan;
use sim::text::harmless;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Instant;
use survive::change::Qualification;

/// Both versions, compared.
pub(super) struct Versions {
    pub(super) origin: Origin,
    pub(super) new: Described,
    pub(super) comparison: Comparison,
    pub(super) checkout: Option<Checkout>,
    /// Where the files of git's diff go.
    pub(super) diff: Vec<String>,
    /// The flags that would let more of them run.
    pub(super) flags: Option<String>,
    /// What limits a "yes", whatever the runs show.
    pub(super) scope: Vec<Qualification>,
    /// Whether the change adds or edits `hogwash.toml`, and has no code.
    pub(super) is_adoption: bool,
}

impl Versions {
    /// Whether git's trees differ.
    pub(super) fn has_other_files(&self) -> bool {
        self.checkout.as_ref().is_some_and(Checkout::differs)
    }
}

/// What a comparison is made from.
pub(super) struct Origin {
    /// Those of the old and the new version, each alone.
    pub(super) plans: [Plan; 2],
    declared: [Declared; 2],
    /// The files that belong to neither.
    skipped: Vec<PathBuf>,
}

impl Origin {
    /// The comparison of the old version with `plan`, which has a part of the `whole` change.
    pub(super) fn compared_with(&self, plan: Plan, whole: &Comparison) -> Result<Comparison> {
        let [old, new] = self.declared.clone();
        let old = Description::new(self.plans[0].clone(), old);
        let mut partial = compare(old, &Description::new(plan, new), &self.skipped)?;
        partial.change.has_dump = whole.change.has_dump;
        partial.change.is_thorough = whole.change.is_thorough;
        partial.change.asks_worse = whole.change.asks_worse;
        partial.change.spent.clone_from(&whole.change.spent);
        Ok(partial)
    }
}

pub(super) fn is_same(one: &Path, other: &Path) -> bool {
    one.canonicalize().ok() == other.canonicalize().ok()
}

/// The arguments that name the old version.
pub(super) fn old_arguments(
    arguments: &SurviveArgs,
    from: &str,
    checkout: Option<&Checkout>,
) -> Result<SurviveArgs> {
    let (system, from_path) = (Path::new(&arguments.system), Path::new(from));
    // With `hogwash.toml`, a folder in `--from` stands for that file's folder.
    let folder = arguments.file.as_ref().map(ProjectFile::folder);
    let beside_file = |path: &Path| {
        let own = from_path
            .join(path.canonicalize().ok()?.strip_prefix(folder.as_ref()?.canonicalize().ok()?).ok()?);
        (from_path.is_dir() && own.exists()).then_some(own)
    };
    let find = |path: &Path| match checkout {
        Some(checkout) => checkout.find(path),
        None if beside_file(path).is_some() => beside_file(path),
        None => {
            let within = path.strip_prefix(if system.is_dir() { system } else { system.parent()? }).ok();
            let all = [Some(path).filter(|path| path.is_relative()), within].into_iter().flatten();
            all.map(|below| from_path.join(below)).find(|own| own.exists() && !is_same(own, path))
        }
    };
    // The change may give the compose file another of the usual names.
    let renamed = || {
        find(&Path::new(".").join(system.parent()?)).filter(|own| folder.is_some() && import::is_compose(own))
    };
    let own =
        find(system).or_else(|| if checkout.is_none() { Some(from_path.to_owned()) } else { renamed() });
    let own = own.with_context(|| {
        format!("`{from}` has no `{}`: name the old file or folder in `--from`", system.display())
    })?;
    let mut old = SurviveArgs { system: own.display().to_string(), ..arguments.clone() };
    if let Some(file) = &mut old.file {
        // An old compose file that `--from` names is as deep in its project as the new one.
        let depth = system.canonicalize()?.ancestors().position(|above| is_same(above, &file.folder()));
        let around = || Some(own.canonicalize().ok()?.ancestors().nth(depth?)?.to_owned());
        let sources = find(&file.folder()).or_else(around);
        *file = file.for_old_version(
            &sources.with_context(|| format!("`{from}` lacks the folder of `{}`", file.path.display()))?,
        );
        // What the change adds to the system isn't there before it.
        old.compose.files.retain(|own| {
            !file.system.contains(own) || find(own).is_some() || import::has_only_own_keys(own)
        });
    }
    old.compose.files.iter_mut().for_each(|file| *file = find(file).unwrap_or(file.clone()));
    for (_, path) in &mut old.compose.dockerfile {
        *path =
            find(path).with_context(|| format!("`{from}` has no `{}` for `--dockerfile`", path.display()))?;
    }
    // If a system is compared with itself, the settings of its roles are the change.
    old.set.retain(|(key, _)| !is_same(&own, system) || key.starts_with("workload."));
    Ok(old)
}

/// The version that the keys `next`, or else `bad-env`, of `system` describe.
pub(super) fn by_keys(system: Description, notes: &mut Vec<String>) -> Description {
    let bad = system.roles_with("bad-env");
    if system.roles_with("next").is_empty() {
        return bad.iter().fold(system, |system, role| system.misconfigured(role));
    }
    notes.extend(bad.iter().map(|role| format!("the `bad-env` of {role} is left out, since it would hide what `next` does: a survey asks about both")));
    system.next()
}

/// To be compared with git's diff, `system` must not be behind a link.
pub(super) fn without_link(system: &str, from: &str) -> String {
    let path = PathBuf::from(system);
    let link =
        path.ancestors().find(|above| above.is_symlink() && above.is_dir() && !Path::new(from).exists());
    let real = link.and_then(|link| Some(link.canonicalize().ok()?.join(path.strip_prefix(link).ok()?)));
    real.unwrap_or(path).display().to_string()
}

/// Warns if `from` is both a path and a revision, and refuses it if that path has the `system` itself.
pub(super) fn check_ambiguity(system: &Path, from: &str) -> Result<()> {
    if Path::new(from).exists() && is_revision(system, from) {
        let both = format!(
            "`{from}` is both a path and a revision: `--from {from}~0` means the revision, and `--from ./{from}` the path"
        );
        ensure!(
            !system
                .canonicalize()
                .is_ok_and(|own| own.ancestors().any(|above| is_same(above, Path::new(from)))),
            both
        );
        eprintln!("warning: {}, which is taken", harmless(&both));
    }
    Ok(())
}

/// The flags that would let more of both `versions` and of their `diff` run.
fn missing_flags(
    program: &Program,
    arguments: &SurviveArgs,
    versions: [&Described; 2],
    diff: &Diff,
) -> Option<String> {
    let mut flags = BTreeSet::from_iter(versions.iter().flat_map(|version| &version.flags).copied());
    flags.extend((!diff.flags.is_empty() && !arguments.compose.may_build()).then_some("--build"));
    flags.extend(Images { sources: &program.images, may_build: true }.lack(&diff.bases).then_some("--pull"));
    flags.extend(diff.flags.iter().map(String::as_str));
    (!flags.is_empty()).then(|| harmless(&Vec::from_iter(flags).join(" ")))
}

fn untracked_note(Checkout { untracked, .. }: &Checkout) -> Option<String> {
    let names = Vec::from_iter(untracked.iter().take(8).map(String::as_str)).join(", ");
    (!names.is_empty())
        .then(|| harmless(&format!("both versions have the working tree's untracked files, such as {names}")))
}

/// Refuses a `version` whose application can't run.
fn check_application(program: &Program, word: &str, version: &Described, flags: Option<&str>) -> Result<()> {
    let stand_ins = survive::cluster::stand_ins::all(&version.plan);
    let replaced =
        survive::stores::entrances(&version.plan).into_iter().find(|role| stand_ins.contains(role));
    let why = version
        .missing_application
        .clone()
        .or(replaced.map(|role| format!("the image of {role} isn't on this host")));
    let Some(why) = why else { return Ok(()) };
    let next = flags.map(|flags| format!("\n{}", program.advice(flags))).unwrap_or_default();
    bail!("the {word} version can't run: {why}\n`--pull` fetches images, and `--build` builds them{next}")
}

/// Whether no flag names questions, brings data, or lets warnings and gaps count.
fn is_default(arguments: &SurviveArgs) -> bool {
    let SurviveArgs { all, only, check, fail_on, dump, campaign, .. } = arguments;
    !all && !campaign.strict
        && only.is_empty()
        && check.is_empty()
        && fail_on.is_none()
        && [dump, &campaign.baseline, &campaign.adopt].iter().all(|file| file.is_none())
}

/// Lets `change`, whose versions `plan` has, ask what the flags and settings call for.
fn apply_flags(arguments: &SurviveArgs, change: &mut Change, plan: &Plan) {
    (change.has_dump, change.is_thorough) = (arguments.dump.is_some(), arguments.all);
    change.is_brief = change.lacks_smoke_test && change.required.is_empty() && is_default(arguments);
    change.may_skip_stages = !arguments.all && arguments.only.is_empty() && arguments.check.is_empty();
    change.asks_worse = !change.lacks_smoke_test && !survive::worse::is_off(plan);
    // A fix may change which commits and stages there are, so its check asks all.
    change.only = if arguments.check.is_empty() { arguments.only.clone() } else { Vec::new() };
}

/// The `accept` lines in the rules file of `plan` that the old version has too.
fn spent_lines(checkout: &Checkout, plan: &Plan) -> BTreeSet<String> {
    let old =
        plan.settings.get(programs::effects::RULES).and_then(|path| checkout.committed(Path::new(path)));
    &AcceptLines::with_fingerprints(&old.unwrap_or_default()) & &judge::accepted_by(plan)
}

/// A sentence for each file of `-f` that only the `new` version has, unless it has only hogwash's own settings.
fn shared_files(old: &SurviveArgs, new: &SurviveArgs) -> Vec<String> {
    let shared = new
        .compose
        .files
        .iter()
        .filter(|file| old.compose.files.contains(file) && !import::has_only_own_keys(file));
    let sentence = |file: &PathBuf| {
        format!(
            "a change of `{}`: the old version lacks that file, so both use it. Test values belong in hogwash.toml",
            file.display()
        )
    };
    shared.map(sentence).collect()
}

/// The old and the new version. `earlier` names the old one.
pub(super) fn describe_both(
    program: &Program,
    [earlier, arguments]: [&SurviveArgs; 2],
    charts: &Charts,
) -> Result<[Described; 2]> {
    let begun = Instant::now();
    let mut new = described_as(program, arguments, Some((charts, None)))?;
    let old = described_as(program, earlier, Some((charts, Some(Path::new(&arguments.system)))))
        .context("the old version can't be read")?;
    if arguments.compose.may_build() {
        let seconds = begun.elapsed().as_secs();
        new.notes.push(format!(
            "the builds took {seconds} s, which neither the rehearsal's time nor `--time-limit` includes"
        ));
    }
    Ok([old, new])
}

pub(super) fn read(program: &Program, arguments: &SurviveArgs, from: &str) -> Result<Versions> {
    ensure!(
        arguments.rules.as_ref().is_none_or(|path| path.exists()),
        "the file of `--rules` doesn't exist: only a survey without `--from` writes one"
    );
    let arguments = &SurviveArgs { system: without_link(&arguments.system, from), ..arguments.clone() };
    let system = Path::new(&arguments.system);
    let skipped = own_files(program, arguments);
    let checkout = (!Path::new(from).exists())
        .then(|| Checkout::new(system, from, &skipped, &|line| say(program, line)))
        .transpose()?;
    let earlier = old_arguments(arguments, from, checkout.as_ref())?;
    let skipped = own_files(program, &earlier);
    check_ambiguity(system, from)?;
    let charts = &Charts::default();
    let [mut old, mut new] = describe_both(program, [&earlier, arguments], charts)?;
    ensure!(
        new.plan.settings.get(survive::members::ACCEPT).is_none_or(String::is_empty),
        "`accept-changes` is for a cluster or a pipeline: an application has `accept` lines in its rules file"
    );
    let dump = arguments.dump.as_deref().map(DumpFile::read).transpose().map_err(anyhow::Error::msg)?;
    if let Some(checkout) = &checkout {
        checkout.redirect(&mut old.plan);
        [&mut old, &mut new].into_iter().for_each(|version| checkout.store(&mut version.plan, false));
    }
    let description = |version: &Described| {
        let description = Description::new(version.plan.clone(), version.declared.clone());
        if let Some(dump) = &dump { description.with_dump(dump) } else { Ok(description) }
    };
    let mut next = description(&new)?;
    if is_same(Path::new(&earlier.system), system) {
        next = by_keys(next, &mut new.notes);
    }
    let previous = description(&old)?;
    let diff = checkout
        .as_ref()
        .map(|checkout| Diff::of(checkout, [&previous, &next], &skipped))
        .transpose()?
        .unwrap_or_default();
    let flags = missing_flags(program, arguments, [&old, &new], &diff);
    let plans = [previous.plan().clone(), next.plan().clone()];
    let comparison = compare(previous, &next, &skipped);
    if !arguments.list || comparison.is_err() {
        check_application(program, "old", &old, flags.as_deref())?;
        check_application(program, "new", &new, flags.as_deref())?;
    }
    let mut comparison = comparison?;
    comparison.sources = diff.sources(&comparison.files);
    comparison.unapplied.extend(diff.unapplied);
    comparison.unapplied.extend(charts.unapplied());
    comparison.unapplied.extend(shared_files(&earlier, arguments));
    let change = &mut comparison.change;
    change.added_migrations = diff.migrations;
    change.lacks_smoke_test = old.lacks_smoke_test && !judge::has_recording(&comparison.plan);
    change.has_only_documents = diff.has_only_documents;
    change.has_unapplied = !comparison.unapplied.is_empty();
    apply_flags(arguments, change, &comparison.plan);
    if let Some(checkout) = &checkout {
        checkout.store(&mut comparison.plan, true);
        change.spent = spent_lines(checkout, &new.plan);
        new.notes.extend(untracked_note(checkout));
    }
    let behind = diff.is_behind.then(|| Qualification::MergeBase { branch: harmless(from) });
    let unvalidated = comparison.unvalidated.clone().map(|command| Qualification::Unvalidated { command });
    let scope = behind.into_iter().chain(unvalidated).collect();
    let is_adoption =
        checkout.is_some() && !diff.has_code && earlier.file.as_ref().is_some_and(ProjectFile::is_changed);
    let diff = checkout.iter().flat_map(Checkout::notes).chain(diff.lines);
    let diff = diff.map(|line| harmless(&format!("git: {line}"))).collect();
    let origin = Origin { plans, declared: [old.declared, new.declared.clone()], skipped };
    Ok(Versions { origin, new, comparison, checkout, diff, flags, scope, is_adoption })
}
