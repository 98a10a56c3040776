//! Each version alone, and the upgrade from one to the other: what all stages are compared with.

use super::acceptance::fingerprint_together;
use super::alone::{self, Alone};
use super::examiner::{Examiner, Origin};
use super::likeness::Evidence;
use super::outcome::Attempt;
use super::pass::{Event, Pass, Purpose};
use super::references::{Book, Mismatch, subject_of};
use super::rig::{self, Checkpoint};
use super::script::Script;
use super::strangers;
use super::traffic::Words;
use super::trials::Trials;
use super::verdict::merged;
use super::{
    Answer, Change, Finding, Harm, Kind, News, Question, StageKind, Unit, Update, Users, Version, filters,
    folders, tell,
};
use crate::lesson::Collected;
use crate::observe::{Failure, Shell};
use crate::settings;
use Version::{New, Old};
use catalogue::Kind as QuestionKind;
use invariants::outcomes::versions::{Sent, Tables, compare_dump};
use invariants::release::Release;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::rc::Rc;

const FAILS_AT_RESTART: &str = "; its first start works, and this is a restart on the data of that start";

/// Records the team's requests, and sends them once more.
pub(super) async fn record(
    examiner: &mut Examiner,
    start: &Checkpoint,
    shell: &Shell,
) -> Result<Book, String> {
    let rig = &mut examiner.rig;
    rig.traffic.borrow_mut().begin();
    rig.resume(start, &[]).await.map_err(|down| String::from(down) + FAILS_AT_RESTART)?;
    let recording = rig.application.record(shell, None, Collected::default()).await;
    let is_optional = rig.change.lacks_smoke_test && start.version == Old;
    let is_guessed = match &recording {
        Err(Failure::NoDescription) => true,
        Err(Failure::Unusable(why) | Failure::Refused(why)) if is_optional => {
            tell(&News::Warning(format!("the API's description isn't used: {why}")));
            true
        }
        _ => false,
    };
    let recording = if is_guessed { rig.application.record_front_page().await } else { recording };
    let mut recording = recording.map_err(|failure| failure.to_string())?;
    if start.version == Old {
        super::dump::check_reached(&recording.exchanges)?;
    }
    let guess = "only `GET /` is sent: name a smoke test in `traffic` or `description`";
    let unanswered = Vec::from_iter(recording.unanswered().chain(is_guessed.then(|| guess.to_owned())));
    recording.notes.drain(..).for_each(|note| tell(&News::Warning(note)));
    recording.unchecked.drain(..).for_each(|note| tell(&News::Warning(note)));
    let script = Rc::new(Script::new(recording, rig.change.has_dump));
    let mut pass = Pass::new(Purpose::Alone(start.version));
    let trials = Trials { change: &rig.change, cuts: script.cuts };
    let acts = if start.version == Old { trials.alone() } else { trials.rest(0) };
    let recorded = words_of(rig, &script);
    rig.traffic.borrow_mut().begin();
    let attempts =
        if start.version == Old { strangers::attempts(rig, start, &script).await } else { Vec::new() };
    pass.resume(rig, start, &script, &acts, New).await;
    let mut book = Book::new(script, pass);
    book.strangers = attempts;
    book.words = [recorded, rig.traffic.borrow_mut().end()].into();
    let gaps = Vec::from_iter(book.gaps().into_iter().chain(unanswered.iter().cloned()));
    let is_refused = book.script.exchanges.iter().all(|exchange| exchange.response.status >= 400);
    if is_guessed && start.version == Old || is_optional && (is_refused || !gaps.is_empty()) {
        tell(&News::NoTraffic {});
    }
    let may_suit_new = start.version == Old
        && !is_optional
        && rig.change.units.iter().any(Unit::is_changed)
        && book.script.exchanges.iter().any(|exchange| exchange.problem().is_some());
    // Where the new version fails its test, that is a finding.
    let must_work = start.version == Old || book.script.failures.is_empty();
    if let Some(Event::Down(down)) = book.old.seen.last().map(|seen| &seen.event).filter(|_| must_work) {
        return Err(down.clone().into());
    } else if must_work && !is_guessed && !is_optional && is_refused {
        return Err(format!("no request works. {}", gaps.join("; ")));
    } else if may_suit_new {
        book.open_gaps = Some(unanswered);
    } else if is_optional && is_refused || !gaps.is_empty() {
        examiner.answer(unrecorded(start.version, gaps.join("; ")));
    }
    Ok(book)
}

/// Answers for the gaps of the old version's `book` that the new version has left.
pub(super) fn close_gaps(examiner: &Examiner, book: &mut Book) {
    let Some(unanswered) = book.open_gaps.take() else { return };
    let gaps = Vec::from_iter(book.gaps().into_iter().chain(unanswered));
    if let Some(gap) = book.gap_of_old_version() {
        let advice = "Only the new version serves that request, so record the requests with the old one";
        examiner.answer(unrecorded(Old, format!("{gap}. {advice}")));
    } else if !gaps.is_empty() {
        examiner.answer(unrecorded(Old, gaps.join("; ")));
    }
}

/// All that was said while `script` was recorded.
fn words_of(rig: &rig::Rig, script: &Script) -> Words {
    let mut traffic = rig.traffic.borrow_mut();
    script.exchanges.iter().for_each(|exchange| traffic.answer(&exchange.response));
    traffic.end()
}

/// A recording may have tokens or IDs that only its own installation has made. So it isn't judged if another refuses it.
pub(super) fn doubt_refusal(answer: &mut Answer, mismatches: &[Mismatch]) {
    let is_refused = |Mismatch { finding, status, .. }: &Mismatch| {
        (finding.harm, finding.stage.kind) == (Harm::Fails, StageKind::Finished)
            && status.is_some_and(|status| status < 500)
    };
    if mismatches.first().is_some_and(is_refused) {
        let words =
            |one: Finding| format!("it refuses another installation's {}: {}", one.subject, one.wrong[0]);
        answer.unjudged = answer.findings.drain(..).next().map(words);
    }
}

pub(super) fn unrecorded(version: Version, why: String) -> Answer {
    let word = if version == Old { "old" } else { "new" };
    let question = Question::new(
        QuestionKind::Recording.about(word),
        format!("all requests of the {word} version's recording"),
    );
    Answer { question, unjudged: Some(why), ..Answer::default() }
}

/// Gives `book` the new version's references, unless that doesn't run. Returns its own recording if it has one.
pub(super) async fn references(
    examiner: &mut Examiner,
    book: &mut Book,
    start: &Checkpoint,
    users: Users,
) -> Option<Book> {
    let change = examiner.rig.change.clone();
    let trials = Trials { change: &change, cuts: book.script.cuts };
    let first = trials.first();
    tell(&News::Begins(first.question.text.clone()));
    let origin = Origin { book, disks: start, clients: Some(&Pass::new(Purpose::Upgrade)) };
    let (mut answer, mut migrated) = examiner.ask(origin, &first, |_| true).await;
    let dumps = book.old.dump.take().zip(migrated.dump.take());
    let of_dump = dumps.map(|(before, after)| Ok::<_, String>(of_dump(&before?, &after?, &book.script)));
    tell(&News::Migration(examiner.rig.migration.clone()));
    add_spread(&examiner.rig, &migrated, &mut answer);
    let is_down = migrated.seen.iter().any(|seen| matches!(seen.event, Event::Down(_)))
        || migrated.answers().all(|(_, got)| got.class() > 3);
    if migrated.has_no_request() || is_down && !answer.findings.is_empty() {
        examiner.answer(answer);
        return None;
    }
    tell(&News::Upgraded(examiner.finished(answer.clone()).into()));
    await_slow_polls(examiner, &migrated);
    let failures = book.mismatches(&migrated, &change);
    // What the team has accepted explains no failure of its test.
    let open =
        failures.iter().map(|one| &one.finding).filter(|one| examiner.accepted.accepting(one).is_none());
    let failed = BTreeSet::from_iter(open.map(|one| one.subject.clone()));
    let is_blamed = |name: &String| {
        answer.visits.iter().any(|visit| visit.operations.contains(&(name.clone(), super::Health::Fails)))
    };
    book.known = failures.into_iter().map(|one| one.finding).filter(|one| is_blamed(&one.subject)).collect();
    let Installed { answer: of_install, pass, script, book: new_book, words, attempts } =
        install(examiner, book, start, &trials, users).await;
    // If it can't be installed, the migrated system is the only reference.
    book.new = Some([pass.unwrap_or_else(|| migrated.clone()), migrated.clone()]);
    mask_noise(examiner, book, start, &migrated, script.as_deref()).await;
    tell_differences(book);
    let of_values =
        examiner.judge(Origin { book, disks: start, clients: None }, &first, &migrated, |_| true).await;
    answer.visits = of_values.visits;
    answer.findings.extend(of_values.findings);
    answer.unjudged = answer.unjudged.or(of_values.unjudged.filter(|_| book.known.is_empty()));
    let new = Alone::new(book);
    let mut found = Vec::new();
    if let Some(script) = &script {
        let (of_rules, unchecked) = alone::of_rules(&mut examiner.rig.application, [&book.script, script]);
        answer.unjudged = answer.unjudged.or(unchecked);
        found = [new.of_writes(script), new.of_test(script, new_book.as_ref(), &failed), of_rules].concat();
    }
    match of_dump.transpose() {
        Ok(all) => found.extend(all.into_iter().flatten()),
        Err(why) => answer.unjudged = Some(why),
    }
    found.extend(new.of_outcomes());
    found.extend(strangers::admitted(&book.script, [&book.strangers, &attempts]));
    let mut rest = new.of_rest(&found, |text| examiner.rig.traffic.borrow().with_old_hosts(text));
    rest.extend(beyond_recording(&change, &new, script.as_deref()));
    let drop_accepted = |all: &mut Vec<Finding>| examiner.drop_accepted(all, |one| one);
    let found = unaccepted([found, rest], &answer.findings, &book.script.sent, drop_accepted);
    book.known.extend(found.iter().chain(&answer.findings).filter(|one| one.harm < Harm::Link).cloned());
    add_causes(&mut answer, found);
    book.is_alike = script.is_some_and(|test| {
        Evidence { book, test: &test, words: [&book.words, &words], answers: [&answer, &of_install] }
            .shows_no_difference(&change, !examiner.rig.migrating.is_empty())
    });
    examiner.answer(answer);
    examiner.answer(of_install);
    new_book
}

/// Tells in the first finding of the upgrade how far it gets.
fn add_spread(rig: &rig::Rig, migrated: &Pass, answer: &mut Answer) {
    let Some(finding) = answer.findings.first_mut() else { return };
    let mut lines = rig.proxy_lines(migrated, finding);
    // A proxy's own health check may be the cause.
    lines.extend(spread(&rig.change, finding).filter(|_| lines.is_empty()));
    finding.wrong.extend(lines);
}

/// The warnings about data that no recorded request reads, or that the recording lacks. `test` is the new version's recording.
fn beyond_recording(change: &Change, new: &Alone<'_>, test: Option<&Script>) -> Vec<Finding> {
    let mut all = new.of_files();
    if let Some(test) = test {
        all.extend(filters::lost([&new.book.script, test]));
        // Another test may upload other files.
        all.extend(
            folders::other_formats([&new.book.script, test]).into_iter().filter(|_| !change.has_new_requests),
        );
    }
    all.iter_mut().for_each(|one| one.stage.since = Some(Release::V0_11));
    all
}

/// What the team hasn't accepted of `all` that is found in the new version alone. If none of that fails, nor the `upgrade`,
/// the `rest` of the values that differ count too.
pub(super) fn unaccepted(
    [mut all, mut rest]: [Vec<Finding>; 2],
    upgrade: &[Finding],
    sent: &Sent,
    drop_accepted: impl Fn(&mut Vec<Finding>),
) -> Vec<Finding> {
    fingerprint_together(&mut all, sent);
    drop_accepted(&mut all);
    // One mistake changes many values.
    if all.iter().chain(upgrade).all(|one| one.harm >= Harm::Link) {
        fingerprint_together(&mut rest, sent);
        drop_accepted(&mut rest);
        let has_failure = rest.iter().any(|one| one.harm < Harm::Link);
        all.extend(rest.into_iter().filter(|one| one.harm < Harm::Link || !has_failure));
    }
    all
}

/// A slow poll may come at any point of its period.
fn await_slow_polls(examiner: &mut Examiner, migrated: &Pass) {
    let late = migrated
        .answers()
        .filter(|(_, got)| !got.is_unfinished && !got.waited.is_zero())
        .map(|(_, got)| got.waited);
    let application = &mut examiner.rig.application;
    application.job_delay =
        late.max().map(|late| late.max(settings::within(&application.deployment) / 2)).unwrap_or_default();
}

/// Takes out of `book` the noise that would be blamed on the new version: alone, in its own `test`, or after the upgrade.
async fn mask_noise(
    examiner: &mut Examiner,
    book: &mut Book,
    start: &Checkpoint,
    migrated: &Pass,
    test: Option<&Script>,
) {
    let (change, traffic) = (examiner.rig.change.clone(), examiner.rig.traffic.clone());
    let findings = |book: &Book| {
        let of_upgrade = book.mismatches(migrated, &change).into_iter().map(|one| one.finding);
        let alone = Alone::new(book);
        let found =
            [alone.of_outcomes(), test.map(|test| alone.of_writes(test)).unwrap_or_default()].concat();
        let rest = alone.of_rest(&found, |text| traffic.borrow().with_old_hosts(text));
        of_upgrade.chain(found).chain(rest).collect()
    };
    examiner.learn_noise(Origin { book, disks: start, clients: None }, findings).await;
    if let Cow::Owned(masked) = examiner.noises.mask(book) {
        *book = masked;
    }
}

/// Adds the first of each kind that was `found` in the new version alone. One mistake shows in many reads.
fn add_causes(answer: &mut Answer, mut found: Vec<Finding>) {
    for visit in &mut answer.visits {
        found.iter().for_each(|one| visit.note(&one.subject, one.harm.health()));
    }
    found.sort_by_key(|one| one.harm);
    for alike in found.chunk_by(|one, other| {
        one.harm == other.harm && (one.harm != Harm::Shrinks || one.subject == other.subject)
    }) {
        let Some(finding) = merged(alike.iter()) else { continue };
        let has_its_cause = |earlier: &&mut Finding| {
            earlier.subject == finding.subject
                && earlier.harm < Harm::Link
                && matches!(finding.harm, Harm::TestFails | Harm::Lenient | Harm::Emptied)
        };
        match answer.findings.iter_mut().find(has_its_cause) {
            Some(earlier) if finding.harm == Harm::TestFails => earlier.wrong.extend(finding.wrong),
            Some(_) => {}
            None => answer.findings.push(finding),
        }
    }
}

fn of_dump(before: &Tables, after: &Tables, script: &Script) -> Vec<Finding> {
    for (name, _) in after.iter().filter(|(_, table)| table.is_large) {
        tell(&News::Warning(format!("{name} has too many rows to compare them with the dump")));
    }
    let all = compare_dump(before, after, &script.read_tables()).into_iter();
    let stage = super::Stage::new(StageKind::Finished, "after the rollout", true);
    let finding = |one| {
        let finding = alone::of_deviation(subject_of(&one), one, Harm::Shrinks);
        let harm = if finding.harm == Harm::Dropped { Harm::Lost } else { finding.harm };
        Finding { harm, stage: stage.clone(), ..finding }
    };
    all.map(finding).collect()
}

/// What a new installation of the new version gives.
struct Installed {
    answer: Answer,
    /// That of the old requests, if they work there as they do after the upgrade.
    pass: Option<Pass>,
    /// The recording of its own test, and its references if that test has changed.
    script: Option<Rc<Script>>,
    book: Option<Book>,
    /// What it has said in that pass, and in that recording.
    words: [Words; 2],
    /// What it has made of the old requests from other senders.
    attempts: Vec<Attempt>,
}

async fn install(
    examiner: &mut Examiner,
    book: &Book,
    start: &Checkpoint,
    trials: &Trials<'_>,
    users: Users,
) -> Installed {
    let fresh = trials.fresh();
    tell(&News::Begins(fresh.question.text.clone()));
    let rig = &mut examiner.rig;
    let mut pass = Pass::new(Purpose::Alone(New));
    pass.begin(rig, New);
    let old_users =
        std::mem::replace(&mut rig.application.deployment, rig::by_name(&users.deployment, trials.change));
    let disks = async {
        rig.install(New).await.inspect_err(|down| pass.fail(&fresh.acts, down.clone()))?;
        rig.application.seed(&users.shell).await?;
        rig.save(New).await
    };
    let disks = disks.await;
    rig.traffic.borrow_mut().begin();
    let mut attempts = Vec::new();
    if let Ok(disks) = &disks {
        attempts = strangers::attempts(rig, disks, &book.script).await;
        pass.resume(rig, disks, &book.script, &fresh.acts, New).await;
    }
    let words = [rig.traffic.borrow_mut().end(), Words::default()];
    let mut answer =
        examiner.judge(Origin { book, disks: start, clients: None }, &fresh, &pass, |_| true).await;
    let is_usable = disks.is_ok() && answer.findings.is_empty();
    if !answer.findings.is_empty() {
        doubt_refusal(&mut answer, &book.mismatches(&pass, trials.change));
    }
    let mut installed =
        Installed { answer, pass: is_usable.then_some(pass), script: None, book: None, words, attempts };
    examiner.rig.traffic.borrow_mut().begin();
    let recorded = match &disks {
        Ok(disks) if trials.change.has_new_requests => record(examiner, disks, &users.shell)
            .await
            .map(|book| Some(installed.book.insert(book).script.clone())),
        Ok(_) if trials.change.lacks_smoke_test && book.script.api.is_none() => Ok(None),
        Ok(disks) => run_test(&mut examiner.rig, disks, &users.shell, &book.script).await,
        Err(why) => {
            installed.answer.unjudged = installed.answer.findings.is_empty().then(|| why.clone());
            Ok(None)
        }
    };
    match recorded {
        Ok(script) => installed.script = script,
        Err(why) => examiner.answer(unrecorded(New, why)),
    }
    installed.words[1] = words_of(&examiner.rig, installed.script.as_ref().unwrap_or(&book.script));
    examiner.rig.application.deployment = old_users;
    installed
}

/// Runs the team's unchanged test on `disks`. A replay of the `old` recording has neither its assertions, nor the rows of each request.
async fn run_test(
    rig: &mut rig::Rig,
    disks: &Checkpoint,
    shell: &Shell,
    old: &Script,
) -> Result<Option<Rc<Script>>, String> {
    rig.resume(disks, &[]).await?;
    match rig.application.record(shell, old.api.clone(), Collected::default()).await {
        Ok(recording) => Ok(Some(Script::new(recording, rig.change.has_dump).into())),
        Err(Failure::NoDescription) => Ok(None),
        Err(failure) => Err(failure.to_string()),
    }
}

fn tell_differences(book: &Book) {
    tell(&News::Differences(book.intended()));
    tell(&News::Columns(book.changed_columns().unwrap_or_default()));
}

/// How far the rollout gets, and how many replicas fail together.
pub(super) fn spread(change: &Change, finding: &Finding) -> Option<String> {
    let has =
        |unit: &&Unit| finding.clues.role.as_ref().is_some_and(|role| change.name_of(role) == unit.name);
    let changed = || change.units.iter().filter(|unit| unit.is_changed() && unit.is_in(New));
    let named = changed().find(|unit| unit.name == finding.subject);
    let unit = named
        .or_else(|| changed().find(has))
        .or_else(|| changed().rfind(|unit| unit.kind >= Kind::Server))?;
    let (name, all) = (&unit.name, unit.groups[&New].replicas);
    Some(match unit.update {
        _ if unit.kind == Kind::Job && change.stops_first => {
            "the changed services have stopped by then".to_owned()
        }
        _ if unit.kind == Kind::Job => "the rollout stops before its next step".to_owned(),
        Update::Rolling { first, unavailable } if finding.stops_rollout(change) => {
            let left = unit.groups.get(&Old).map_or(0, |old| old.replicas.saturating_sub(unavailable));
            format!(
                "the rollout stops at {} of {all} replicas of {name}, and leaves {left} of the old ones",
                first.min(all)
            )
        }
        Update::Push => format!(
            "nothing restarts {name} for the change, so no health check sees it: later, {all} of {all} replicas fail together"
        ),
        _ if all == 1 => format!("no health check stops the rollout of {name}"),
        _ => format!("no health check stops the rollout: {all} of {all} replicas of {name} fail together"),
    })
}
