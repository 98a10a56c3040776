//! Judges the new version alone, before it becomes a reference: by the team's test and rules, and by what the old one did for users.

use super::oracle::Flaw;
use super::outcome::Outcome;
use super::pass::Slot;
use super::references::{Book, main_slot, subject_of};
use super::script::{Script, adds_row};
use super::{Finding, Harm, News, Stage, StageKind, tell};
use crate::observe::Application;
use crate::observe::exchange::Exchange;
use crate::observe::operations::Operations;
use crate::observe::recording::Recording;
use crate::observe::step::Kind;
use crate::requests::{self, vary};
use crate::rules::{self, Rules};
use crate::stores;
use crate::terms::Terms;
use invariants::outcomes::versions::{self, Deviation, Renumbering, Sent, Served, Source, Tables, View};
use invariants::outcomes::{Change, Entry, Mismatch, Part, Value};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn finding(harm: Harm, subject: String, text: String) -> Finding {
    Finding::new(harm, subject, Stage::new(StageKind::Finished, "in the new version", true), vec![text])
}

/// `mild` is its harm if it only warns.
pub(super) fn of_deviation(subject: String, deviation: Deviation, mild: Harm) -> Finding {
    let fails = deviation.difference.severity.fails();
    let Flaw { harm, text, difference, .. } = deviation.into();
    let harm = match harm {
        _ if !fails => mild,
        Harm::Lost => Harm::Dropped,
        other => other,
    };
    Finding { differences: Vec::from_iter(difference), ..finding(harm, subject, text) }
}

/// That of another value, or of one that is missing.
fn of_value((subject, one): (String, Deviation)) -> Finding {
    let is_other = one.difference.kind == Mismatch::Changed;
    of_deviation(subject, one, if is_other { Harm::OtherResult } else { Harm::Emptied })
}

/// The requests that both versions serve alike, and that depend on no write that fails.
pub(super) struct Alone<'a> {
    pub(super) book: &'a Book,
    outcomes: Vec<(Slot, [&'a Outcome; 3])>,
    pub(super) sent: Sent,
    pub(super) has_failed_write: bool,
}

impl<'a> Alone<'a> {
    pub(super) fn new(book: &'a Book) -> Self {
        let mut failed = Vec::new();
        let mut outcomes = Vec::new();
        for (slot, _) in book.old.answers() {
            let Some(references) = book.references(slot) else { continue };
            let Some(all @ [old, new, _]) = references.all() else { continue };
            let is_independent = failed.iter().all(|write| !book.script.depends(slot.request, *write));
            let fails = references.failure(old, new).is_some();
            outcomes.extend((is_independent && !fails).then_some((slot, all)));
            if (fails || old.class() != new.class())
                && !(old.work.written.is_empty() && new.work.written.is_empty())
            {
                failed.extend(
                    Some(slot.request)
                        .filter(|request| !requests::is_read(&book.script.exchanges[*request].request)),
                );
            }
        }
        // An ID from an earlier answer differs between installations.
        let sent = book.script.sent.only(|request, value| {
            outcomes.iter().any(|(slot, all)| {
                slot.request == request && all.iter().all(|one| one.values.contains(value))
            })
        });
        Self { book, outcomes, sent, has_failed_write: !failed.is_empty() }
    }

    fn name(&self, slot: Slot) -> String {
        self.book.script.name(slot.request)
    }

    fn reads(&self) -> impl Iterator<Item = &(Slot, [&'a Outcome; 3])> {
        self.outcomes
            .iter()
            .filter(|(slot, [old, ..])| old.class() == 2 && self.book.script.only_shows(slot.request))
    }

    /// What its answers, calls and stores show.
    pub(super) fn of_outcomes(&self) -> Vec<Finding> {
        let part = |slot: &Slot| Part::Read(self.name(*slot));
        let reads = Vec::from_iter(self.reads().map(|(slot, all)| (part(slot), all.map(|one| &one.answer))));
        let of_reads = versions::compare_reads(&reads, &self.sent).into_iter();
        let mut found = Vec::from_iter(of_reads.map(|(at, one)| (reads[at].0.name().to_owned(), one)));
        let mut findings = Vec::new();
        for (slot, all @ [old, new, _]) in self.outcomes.iter().filter(|(slot, _)| slot.repeat.is_none()) {
            let [fresh, migrated] = self
                .book
                .new
                .as_ref()
                .expect("it has outcomes")
                .each_ref()
                .map(|pass| self.book.miscounted(*slot, pass, &[&self.book.old]));
            let calls = fresh.into_iter().filter(|_| !migrated.is_empty());
            // A call may be reworded, but a field that passes a user's value on must keep it.
            let passed = versions::compare_echoes(&part(slot), all.map(|one| &one.outgoing), &self.sent);
            let misled =
                self.book.references(*slot).and_then(|both| both.misleads(all[2]).and(both.misleads(new)));
            findings.extend(misled.map(|text| finding(Harm::Differs, self.name(*slot), text)));
            found.extend(calls.chain(passed).map(|one| (self.name(*slot), one)));
            if old.class() == 4
                && old.status != Some(404)
                && (new.class() == 2 || new.class() == 3 && !new.work.written.is_empty())
            {
                findings.push(finding(
                    Harm::Lenient,
                    self.name(*slot),
                    format!("the answer is `{}`, and was `{}` before", new.brief, old.brief),
                ));
            }
        }
        let elsewhere = self.shown();
        let cuts = self.book.script.cuts;
        for rows in [cuts.full, cuts.end]
            .into_iter()
            .filter_map(|cut| self.book.tables(cut))
            .filter(|_| !self.has_failed_write)
        {
            let lost = versions::unstored(&[rows[0]], rows[1], &self.sent, &elsewhere).into_iter();
            found.extend(lost.map(|(request, one)| (self.name(main_slot(request)), one)));
        }
        found.extend(self.of_results());
        let emptied = reads.iter().filter_map(|(part, [old, new, _])| {
            Some((part.name().to_owned(), versions::emptied(part, old, new, &self.sent)?))
        });
        findings.extend(found.into_iter().chain(emptied).map(of_value));
        findings
    }

    /// What its reads show, and its calls pass on.
    pub(super) fn shown(&self) -> Vec<&'a View> {
        let reads = self.reads().map(|(_, [_, new, _])| &new.answer);
        reads.chain(self.outcomes.iter().map(|(_, [_, new, _])| &new.outgoing)).collect()
    }

    /// The users' rows of the old version, and those of two runs of the new one, at each cut.
    pub(super) fn tables(&self) -> impl Iterator<Item = [&'a Tables; 3]> {
        let Book { script, old, new, .. } = self.book;
        let [fresh, migrated] = new.as_ref().expect("the new version is judged after its passes");
        let cuts = BTreeSet::from([script.cuts.full, script.cuts.end]).into_iter();
        cuts.filter_map(move |cut| Some([old.tables(cut)?, fresh.tables(cut)?, migrated.tables(cut)?]))
    }

    fn keys(&self) -> Renumbering {
        let mut keys = Renumbering::default();
        self.tables().for_each(|[old, new, _]| keys.learn(old, new, &self.sent));
        keys
    }

    /// The requests that succeed in all runs and are `such`, each with this `view` of its outcomes.
    fn served(
        &self,
        view: fn(&Outcome) -> &View,
        such: impl Fn(usize, [&Outcome; 3]) -> bool,
    ) -> Vec<Served<'a>> {
        let working = self.outcomes.iter().filter(|(_, all)| all.iter().all(|one| one.class() == 2));
        Vec::from_iter(working.filter(|(slot, all)| such(slot.request, *all)).map(|(slot, all)| {
            let source = self.book.script.source(slot.request);
            let mut one = Served::new(Part::Read(self.name(*slot)), all.map(view), source);
            one.asked.clone_from(&all[0].values);
            one.is_repeat = slot.repeat.is_some();
            one
        }))
    }

    /// The other values in its answers, calls and users' rows that nothing `found` explains.
    /// `with_old_hosts` gives a text the host names of the old version, since only a rehearsal changes those.
    pub(super) fn of_rest(&self, found: &[Finding], with_old_hosts: impl Fn(&str) -> String) -> Vec<Finding> {
        let (script, keys) = (&self.book.script, self.keys());
        let known = Vec::from_iter(found.iter().flat_map(|one| &one.differences));
        // A file or page that reads no store is a part of the change itself.
        let has_data = |request: usize, _: [&Outcome; 3]| {
            script.source(request) > Source::Code
                || crate::fields::parsed(&script.exchanges[request].response.body).is_some()
        };
        // A call may come with a later request.
        let has_same_calls = |_, [old, new, repeat]: [&Outcome; 3]| {
            !old.calls.is_empty() && old.calls == new.calls && old.calls == repeat.calls
        };
        let mut all = Vec::new();
        for served in
            [self.served(|one| &one.answer, has_data), self.served(|one| &one.outgoing, has_same_calls)]
        {
            let own = versions::compare_other_fields(&served, &self.sent, &keys, &known).into_iter();
            all.extend(own.map(|(at, one)| (served[at].part.name().to_owned(), one)));
        }
        for tables in self.tables().filter(|_| !self.has_failed_write) {
            let own = versions::compare_other_columns(tables, &self.sent, &self.shown(), &known).into_iter();
            all.extend(own.map(|one| (subject_of(&one), one)));
        }
        let is_host = |Value { found, expected, .. }: &Value| {
            found != expected && found.as_deref().map(&with_old_hosts) == *expected
        };
        all.retain(|(_, one)| !one.difference.values.iter().any(is_host));
        all.into_iter().map(of_value).collect()
    }

    /// What it computes and stores differently, each with its operation or column.
    fn of_results(&self) -> Vec<(String, Deviation)> {
        let served = self.served(|one| &one.answer, |_, _| true);
        let answers = versions::compare_results(&served, &self.sent, &self.keys()).into_iter();
        let tables = self.tables().filter(|_| !self.has_failed_write);
        let stored = tables.flat_map(|all| versions::compare_stored(all, &self.sent));
        let stored = stored.map(|one| (subject_of(&one), one));
        answers.map(|(at, one)| (served[at].part.name().to_owned(), one)).chain(stored).collect()
    }

    /// Whether a read between the write `request` and the next lacks its update.
    fn is_felt(&self, request: usize) -> bool {
        let later = self.outcomes.iter().skip_while(|(slot, _)| *slot != main_slot(request)).skip(1);
        let mut reads = later.take_while(|(slot, _)| self.book.script.only_shows(slot.request));
        let entries = &self.book.script.exchanges[request].entries;
        reads.any(|(_, [old, new, _])| lacks_update(entries, [&old.answer, &new.answer]))
    }

    /// What the same requests write in the `new` version's own recording.
    pub(super) fn of_writes(&self, new: &Script) -> Vec<Finding> {
        let old = &*self.book.script;
        let mut unpaired = Vec::from_iter(0..new.cuts.end);
        let mut findings = Vec::new();
        for (request, before) in old.exchanges.iter().enumerate() {
            let is_same = |other: &usize| {
                new.name(*other) == old.name(request) && is_alike(before, &new.exchanges[*other])
            };
            let Some(at) = unpaired.iter().position(is_same) else { continue };
            let now = &new.exchanges[unpaired.remove(at)];
            if self.outcomes.iter().all(|(slot, _)| slot.request != request) {
                continue;
            }
            let exposed = new.exposure(now).filter(|_| old.exposure(before).is_none());
            findings.extend(exposed.map(|text| finding(Harm::Differs, old.name(request), text.to_owned())));
            let fetches = |step: &&crate::observe::step::Step| step.kind == Kind::HttpRead;
            let is_kept = |words: &String| {
                new.exchanges.iter().flat_map(|one| &one.path).any(|step| step.words == *words)
            };
            let gone = before.path.iter().filter(fetches).find(|step| !is_kept(&step.words));
            findings.extend(gone.map(|step| {
                finding(Harm::OtherEffects, old.name(request), format!("it no longer calls {}", step.words))
            }));
            if !requests::is_read(&before.request) {
                let entries = [before, now].map(with_expiring);
                let mut tables = self.judged_tables(before, now, new);
                tables.retain(|table| !self.book.unsteady.explains(&old.name(request), table, now));
                let mut found =
                    versions::compare_writes(&entries[0], &entries[1], &tables, self.is_felt(request));
                // It may delete more of the application's own rows, such as sessions.
                found.retain(|one| {
                    one.difference.kind != Mismatch::Other
                        || one.difference.part.iter().any(|part| old.has_sent_to(part))
                });
                if found.is_empty() {
                    let values = vary::values(&now.request).into_iter().map(|(_, value)| value);
                    let sent = values.filter(|value| self.sent.is_in(value)).collect();
                    let entries = entries.each_ref().map(Vec::as_slice);
                    let ignored = ignored_value(entries, &sent).map(|text| (Harm::Dropped, text));
                    let deleted = further_deletion(entries, [&before.before, &now.before], &self.sent)
                        .map(|text| (Harm::OtherEffects, text));
                    findings.extend(
                        ignored.or(deleted).map(|(harm, text)| finding(harm, old.name(request), text)),
                    );
                }
                findings.extend(
                    found.into_iter().map(|one| of_deviation(old.name(request), one, Harm::OtherEffects)),
                );
            }
        }
        findings
    }

    /// The tables of both schemas that a request has written `before`, but for its queue, and those that only get their rows at another time.
    fn judged_tables(&self, before: &Exchange, now: &Exchange, new: &Script) -> BTreeSet<String> {
        let writes = |table: &str, is_job: bool| {
            let mut steps = before.path.iter().filter(|step| step.is_write && step.is_background == is_job);
            steps.any(|step| step.targets(&before.after).contains(table))
        };
        let is_judged = |entry: &&Entry| {
            let name = entry.part.name();
            let is_alike = |own: &&Entry| {
                own.part == entry.part
                    && std::mem::discriminant(&own.change) == std::mem::discriminant(&entry.change)
            };
            let total = |script: &Script| {
                script.exchanges.iter().flat_map(|one| &one.entries).filter(is_alike).count()
            };
            // Logs and locks leave no step.
            let is_log =
                name.strip_prefix(invariants::outcomes::FILES).is_some_and(|path| path.starts_with('/'))
                    && before.path.iter().flat_map(|step| &step.objects).all(|object| object != name);
            now.after.get(name).is_some_and(|table| table.caveat.is_none())
                && !is_log
                && !(adds_row(entry) && writes(name, false) && writes(name, true))
                && total(&self.book.script) != total(new)
        };
        before.entries.iter().filter(is_judged).map(|entry| entry.part.name().to_owned()).collect()
    }

    /// The failures of the team's test that the old version doesn't have. A request that has `failed` explains its own.
    pub(super) fn of_test(
        &self,
        new: &Script,
        replayed: Option<&Book>,
        failed: &BTreeSet<String>,
    ) -> Vec<Finding> {
        let mut known = self.book.script.failures.clone();
        let mut findings = Vec::new();
        for one in &new.failures {
            if let Some(at) =
                known.iter().position(|old| (&old.subject, &old.check) == (&one.subject, &one.check))
            {
                known.remove(at);
                tell(&News::Warning(format!(
                    "your test of {} fails with both versions, so that isn't judged: {}",
                    one.subject, one.why
                )));
                continue;
            }
            let is_explained = replayed.is_none()
                && !failed.is_empty()
                && one.request.is_none_or(|request| {
                    failed.contains(&one.subject)
                        || self.has_failed_write
                            && self.outcomes.iter().all(|(slot, _)| slot.request != request)
                });
            let outcome =
                replayed.zip(one.request).and_then(|(book, request)| book.old.outcome(main_slot(request)));
            let clues = outcome
                .filter(|outcome| outcome.class() == 5 || outcome.job_error.is_some())
                .map(|outcome| outcome.clues.clone());
            let found = finding(Harm::TestFails, one.subject.clone(), one.why.clone());
            findings.extend((!is_explained).then(|| Finding { clues: clues.unwrap_or_default(), ..found }));
        }
        findings
    }
}

/// Whether only the `old` answer shows a value that `entries` set. Any other difference may be another part of the change.
fn lacks_update(entries: &[Entry], [old, new]: [&View; 2]) -> bool {
    let updates = entries.iter().filter(|entry| matches!(entry.change, Change::Updated(_)));
    let set = updates.flat_map(|entry| entry.fields.iter().filter(|field| !entry.before.contains(field)));
    let set = View::new(set.cloned().collect(), Vec::new(), false).anywhere();
    // An answer may have its own words for a state, but a time is no state.
    let is_state = |entry: &Entry| {
        matches!(entry.change, Change::Updated(_))
            && entry.fields.iter().any(|field| {
                !entry.before.contains(field)
                    && field.1.as_ref().is_some_and(|value| value.matches(char::is_numeric).count() < 2)
            })
    };
    old.differing(new).iter().filter(|place| !new.at(place).is_empty()).any(|place| {
        let lost = old.at(place).without(new.at(place));
        lost.without(&set) != lost || !lost.is_empty() && entries.iter().any(is_state)
    })
}

/// A column that the `old` update changes to one of the `sent` values, and the `new` one leaves as it was.
fn ignored_value([old, new]: [&[Entry]; 2], sent: &BTreeSet<String>) -> Option<String> {
    let [before, now] = [old, new].map(|entries| {
        BTreeSet::from_iter(
            entries
                .iter()
                .flat_map(|entry| entry.fields.iter().map(move |(column, _)| (&entry.part, column))),
        )
    });
    // It may have moved to another column.
    now.is_subset(&before).then_some(())?;
    let is_stored = |value: &String| {
        new.iter().flat_map(|entry| &entry.fields).any(|field| field.1.as_ref() == Some(value))
    };
    let is_update = |entry: &&Entry| {
        matches!(entry.change, Change::Updated(_)) && new.iter().any(|other| other.part == entry.part)
    };
    old.iter().filter(is_update).find_map(|Entry { part, fields, .. }| {
        let (column, _) = fields.iter().find(|(column, value)| {
            value.as_ref().is_some_and(|value| sent.contains(value) && !is_stored(value))
                && !now.contains(&(part, column))
        })?;
        Some(format!("it no longer stores the sent value in {}.{column}", part.name()))
    })
}

/// A table of both versions from which only the `new` one deletes users' rows. That may be a clean-up, too.
fn further_deletion(
    [old, new]: [&[Entry]; 2],
    [old_tables, tables]: [&stores::Snapshot; 2],
    sent: &Sent,
) -> Option<String> {
    let is_further = |entry: &&Entry| {
        let Change::Removed(key) = &entry.change else { return false };
        let row = tables.get(entry.part.name()).and_then(|table| table.rows.get(key));
        let mut values = row.into_iter().flat_map(|row| &row.fields).filter_map(|(_, value)| value.as_ref());
        old.iter().all(|other| other.part != entry.part)
            && old_tables.contains_key(entry.part.name())
            && values.any(|value| sent.is_in(value))
    };
    Some(format!("it now deletes users' rows of {}", new.iter().find(is_further)?.part.name()))
}

/// Whether two recordings have the same request there. A test may invent other texts in each run.
fn is_alike(one: &Exchange, other: &Exchange) -> bool {
    let places = Vec::from_iter(vary::values(&other.request).into_iter().map(|(place, _)| place));
    one.response.status / 100 == other.response.status / 100
        && vary::values(&one.request).iter().all(|(place, _)| places.contains(place))
}

/// Its entries, and those of keys that expire: a row may have moved there.
fn with_expiring(Exchange { entries, before, after, .. }: &Exchange) -> Vec<Entry> {
    let expiring = after.iter().filter(|(_, table)| table.lifetime.is_some());
    entries
        .iter()
        .cloned()
        .chain(expiring.flat_map(|(name, table)| stores::of_table(name, [before.get(name), Some(table)])))
        .collect()
}

/// The lines of the rules file that only the new version breaks, and why any can't be checked.
pub(super) fn of_rules(
    application: &mut Application,
    scripts: [&Script; 2],
) -> (Vec<Finding>, Option<String>) {
    let rules = match Terms::read(&application.deployment).map(|terms| terms.rules) {
        Ok(rules) if !rules.is_empty() => rules,
        other => return (Vec::new(), other.err()),
    };
    let [old, new] = scripts.map(|script| broken_rules(application, script, &rules));
    let unsent = rules.keys().find(|name| !new.contains_key(*name));
    (
        newly_broken([&old, &new]),
        unsent.map(|name| format!("the rules of `[{name}]` aren't checked, since no such request succeeds")),
    )
}

/// By operation, the evidence for each rule that it breaks.
type BrokenRules = BTreeMap<String, BTreeMap<String, String>>;

/// The rules that the `new` version breaks, unless the `old` one does so in the same way.
fn newly_broken([old, new]: [&BrokenRules; 2]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (name, broken) in new {
        for (rule, evidence) in broken {
            if old.get(name).is_some_and(|known| known.get(rule) == Some(evidence)) {
                tell(&News::Warning(format!("both versions break the rule `{rule}` of {name}")));
            } else {
                findings.push(finding(
                    Harm::RuleFails,
                    name.clone(),
                    format!("the rules file demands `{rule}`; {evidence}"),
                ));
            }
        }
    }
    findings
}

/// For each operation with rules that `script` has, the evidence by broken rule.
fn broken_rules(application: &mut Application, script: &Script, rules: &Rules) -> BrokenRules {
    // Headings have the names of a survey. What that leaves out as bookkeeping stays judged here.
    let exempt = application.exempt.clone();
    let mut recording = Recording::default();
    recording.exchanges.clone_from(&script.exchanges);
    let operations = Operations::new(recording, application);
    application.exempt = exempt;
    let broken = |(name, rules): (&String, &Vec<rules::Rule>)| {
        let first = operations.first_of(name)?;
        let evidence = |rule: &rules::Rule| {
            Some((rule.to_string(), operations.breach(name, first, std::slice::from_ref(rule))?))
        };
        Some((name.clone(), rules.iter().filter_map(evidence).collect()))
    };
    rules.iter().filter_map(broken).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(table: &str, change: Change, row: &str) -> Entry {
        let pairs = row.split(' ').filter_map(|pair| pair.split_once('='));
        let fields = pairs.map(|(column, value)| (column.to_owned(), Some(value.to_owned()))).collect();
        Entry { part: Part::Table(table.to_owned()), change, fields, before: Vec::new() }
    }

    #[test]
    fn an_update_may_move_or_encode_a_sent_value_but_not_ignore_it() {
        let update = |row| [entry("feeds", Change::Updated(String::new()), row)];
        for (row, is_ignored) in
            [("at=2", true), ("title=TEA at=2", false), ("name=VGVh at=2", false), ("name=Tea", false)]
        {
            let found = ignored_value([&update("name=Tea at=1"), &update(row)], &["Tea".to_owned()].into());
            assert_eq!(found.is_some(), is_ignored, "{row}");
        }
    }

    #[test]
    fn a_further_deletion_is_named_if_it_takes_users_values() {
        let mut sent = Sent::default();
        sent.add(0, "name", "Tea");
        let new = ["tags", "other"].map(|table| entry(table, Change::Removed("0".to_owned()), ""));
        for (row, is_named) in [("title=Tea", true), ("token=abc", false)] {
            let tables = stores::tests::table("other", &[row]);
            let renamed = stores::tests::table("renamed", &[row]);
            let found = |old_tables| further_deletion([&new[..1], &new], [old_tables, &tables], &sent);
            assert_eq!(found(&tables).is_some(), is_named, "{row}");
            assert_eq!(found(&renamed), None, "{row}");
        }
    }

    #[test]
    fn another_page_size_is_not_blamed_on_a_time_that_is_written_less_often() {
        let fields = |value: &str| vec![("a".to_owned(), Some(value.to_owned()))];
        for (set, answers, is_felt) in
            [("10:15:00", ["25", "50"], false), ("25", ["25", "50"], true), ("2", ["Done", "Open"], true)]
        {
            let change = Change::Updated(String::new());
            let entry =
                Entry { part: Part::Table(String::new()), change, fields: fields(set), before: Vec::new() };
            let views = answers.map(|value| View::new(fields(value), Vec::new(), false));
            assert_eq!(lacks_update(&[entry], views.each_ref()), is_felt, "{set}");
        }
    }

    #[test]
    fn a_broken_rule_fails_unless_the_old_version_breaks_it_in_the_same_way() {
        let broken = |evidence: Option<&str>| {
            let own = evidence.map(|evidence| ("adds 1 row to notes".to_owned(), evidence.to_owned()));
            BrokenRules::from([("POST /notes".to_owned(), own.into_iter().collect())])
        };
        let [none, two] = [Some("it adds 0"), Some("it adds 2")];
        for (old, new, fails) in
            [(None, none, true), (two, none, true), (none, none, false), (none, None, false)]
        {
            let judging = super::super::news::collect(async { newly_broken([&broken(old), &broken(new)]) });
            let (findings, _) = futures_util::FutureExt::now_or_never(judging).unwrap();
            let harms = Vec::from_iter(findings.iter().map(|one| one.harm));
            assert_eq!(harms, Vec::from_iter(fails.then_some(Harm::RuleFails)), "{old:?} {new:?}");
        }
    }
}
