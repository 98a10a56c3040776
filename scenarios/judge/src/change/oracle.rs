//! Judges the outcome of one request by those of both versions. Its values are compared by [`versions`].
//!
//! If the old version doesn't give the status that the smoke test demands, that status passes in every stage. The request
//! then counts as not judged, unless the change adds its route.

use super::Harm;
use super::outcome::Outcome;
use invariants::outcomes::versions::{self, Deviation, Renumbering, Sent};
use invariants::outcomes::{Difference, Mismatch, Part, Reason};
use std::collections::BTreeSet;

pub(super) use versions::View as Places;

/// What is wrong with a request or a table.
#[derive(Clone, Debug)]
pub(super) struct Flaw {
    pub(super) harm: Harm,
    /// The field or value that it is about; empty for the whole request.
    pub(super) place: String,
    pub(super) text: String,
    pub(super) difference: Option<Difference>,
}

impl Flaw {
    pub(super) fn whole(harm: Harm, text: String) -> Self {
        Self { harm, place: String::new(), text, difference: None }
    }
}

impl From<Deviation> for Flaw {
    fn from(Deviation { key, difference, .. }: Deviation) -> Self {
        let harm = match (difference.reason, &difference.part) {
            (_, Some(Part::Call(_))) if difference.kind == Mismatch::Missing => Harm::NoCall,
            _ if difference.kind == Mismatch::Doubled => Harm::Doubled,
            (Reason::LostWrite, _) => Harm::Lost,
            (Reason::WrongEntity, _) => Harm::Swapped,
            (Reason::Renumbered, _) => Harm::Renumbered,
            (Reason::MayBeIntended, Some(Part::Table(_))) => Harm::Shrinks,
            (Reason::MayBeIntended, _) => Harm::ThirdValue,
            _ => Harm::Differs,
        };
        Self { harm, place: key, text: difference.sentence.clone(), difference: Some(difference) }
    }
}

/// What the versions make of one request, each alone.
#[derive(Clone, Copy)]
pub(super) struct References<'a> {
    /// Has only the values that repeat.
    pub(super) old: &'a Outcome,
    /// Two runs. Without them, only failures count: a bad configuration must not become the reference.
    pub(super) new: Option<[&'a Outcome; 2]>,
    /// Whether the old version has the route, so that its 404 is about the entity.
    pub(super) is_served: bool,
    /// The paths at which users log in.
    pub(super) logins: &'a BTreeSet<String>,
    /// The status that the team's test demands, if the old version gives another.
    pub(super) missed_status: Option<u16>,
}

impl<'a> References<'a> {
    fn is_denied(&self, outcome: &Outcome) -> bool {
        let is_login =
            |url: &String| self.logins.iter().any(|path| url.trim_end_matches('/').ends_with(path));
        match outcome.status {
            Some(401 | 403) => true,
            Some(404) => self.is_served,
            _ => outcome.location.as_ref().is_some_and(is_login),
        }
    }

    /// How `got` fails, or is let in, where `usual` isn't.
    pub(super) fn failure(&self, usual: &Outcome, got: &Outcome) -> Option<Flaw> {
        // A redirect may lead to the result, or to a page that says no.
        let writes = !got.work.written.is_subset(&usual.work.written);
        let succeeds = got.class() == 2 || got.class() == 3 && writes && !self.is_denied(got);
        let status =
            || format!("the answer is `{}`, and was {} before", got.brief, usual.status.unwrap_or(0));
        // A logout or a signup leads to the login too, after its write.
        let was_denied = self.is_denied(usual) && (usual.class() == 4 || usual.work.written.is_empty());
        // A wrong answer is no reference for the right one.
        let is_cured = self.missed_status.is_some() && got.status == self.missed_status;
        Some(if was_denied && succeeds && !is_cured {
            Flaw::whole(Harm::Admits, status())
        } else if got.class() != usual.class()
            && !is_cured
            && (usual.class() < 4 || got.class() == 5)
            && !(was_denied && self.is_denied(got))
        {
            Flaw::whole(Harm::Fails, status())
        } else if let Some(error) = got.job_error.as_ref().filter(|_| usual.job_error.is_none()) {
            Flaw::whole(Harm::JobFails, error.clone())
        } else if let Some(queue) = got.work.untaken(&usual.work) {
            Flaw::whole(Harm::JobFails, format!("no worker takes its job from {queue}"))
        } else {
            let has_error = got.clues.error.is_some() && usual.clues.error.is_none();
            let call = usual.calls.iter().find(|call| has_error && !got.calls.contains(call))?;
            Flaw::whole(Harm::Fails, format!("it logs an error, and leaves out the {call}"))
        })
    }

    /// How the redirect or the headers of the `new` version mislead a client. Any other redirect may be intended.
    pub(super) fn misleads(&self, new: &Outcome) -> Option<String> {
        let old = self.old;
        (old.class() == new.class() && old.class() < 4).then_some(())?;
        let is_asked = |outcome: &Outcome| {
            let mut paths = outcome
                .values
                .iter()
                .filter(|value| value.starts_with('/'))
                .filter_map(|url| url.split('?').next());
            paths.any(|path| {
                path != "/"
                    && outcome.location.as_ref().is_some_and(|url| url.ends_with(&decode::pattern(path)))
            })
        };
        let is_turned_away = self.is_denied(new)
            && !self.is_denied(old)
            && !old.work.written.is_empty()
            && new.work.written.is_empty();
        if is_turned_away || is_asked(old) && !is_asked(new) {
            return Some(format!("the answer is `{}`, and was `{}` before", new.brief, old.brief));
        }
        new.head.loss(&old.head)
    }

    /// All in which `got` differs from both versions, the worst first.
    pub(super) fn judge(&self, part: &Part, got: &Outcome, sent: &Sent, keys: &Renumbering) -> Vec<Flaw> {
        let old = self.old;
        let failure = self.failure(old, got);
        let Some([new, repeat]) = self.new else { return Vec::from_iter(failure) };
        if let Some(failure) =
            failure.filter(|_| got.class() != new.class() || self.failure(new, got).is_some())
        {
            return vec![failure];
        } else if (old.class(), &old.location) != (new.class(), &new.location)
            || old.class() >= 4 && self.missed_status.is_some()
        {
            return Vec::new();
        } else if (got.class(), &got.location) != (old.class(), &old.location) {
            let harm = if old.class() < 4 { Harm::Fails } else { Harm::Differs };
            return vec![Flaw::whole(
                harm,
                format!("the answer is `{}`, and was `{}` before", got.brief, old.brief),
            )];
        }
        let all = [old, new, repeat];
        let mut found = versions::compare_answer(part, all.map(|one| &one.answer), &got.answer, sent, keys);
        // Calls that are missing or doubled are counted apart.
        if !got.is_deferred && got.calls.len() == old.calls.len() {
            found.extend(versions::compare_answer(
                part,
                all.map(|one| &one.outgoing),
                &got.outgoing,
                sent,
                keys,
            ));
        }
        found.sort_by_key(|one| one.difference.severity);
        found.into_iter().map(Flaw::from).collect()
    }

    /// The old outcome, and the two new ones.
    pub(super) fn all(&self) -> Option<[&'a Outcome; 3]> {
        self.new.map(|[new, repeat]| [self.old, new, repeat])
    }

    /// What the new version does differently, in a few words each.
    pub(super) fn intended(&self, sent: &Sent) -> Vec<String> {
        let Some(all @ [old, new, _]) = self.all() else { return Vec::new() };
        if old.status != new.status {
            return vec![format!(
                "status {} in place of {}",
                new.status.unwrap_or(0),
                old.status.unwrap_or(0)
            )];
        } else if old.location != new.location {
            return vec![format!("{} in place of {}", new.brief, old.brief)];
        }
        [all.map(|one| &one.answer), all.map(|one| &one.outgoing)]
            .map(|views| versions::changes(views, sent))
            .concat()
    }
}

#[cfg(test)]
mod tests {
    use super::super::outcome::answer_view;
    use super::*;

    fn outcome(status: u16, body: &str) -> Outcome {
        let answer = answer_view(&decode::HttpResponse { status, headers: Vec::new(), body: body.into() });
        Outcome {
            status: Some(status),
            answer,
            location: (status == 302).then(|| body.to_owned()),
            ..Outcome::default()
        }
    }

    fn worst(old: &Outcome, new: Option<&Outcome>, got: &Outcome) -> Option<Harm> {
        let (mut old, sent) = (old.clone(), Sent::default());
        old.answer.mask_places(&["at".to_owned()].into(), &sent);
        let references = References {
            old: &old,
            new: new.map(|new| [new; 2]),
            is_served: false,
            logins: &["/login".to_owned()].into(),
            missed_status: None,
        };
        references
            .judge(&Part::Read(String::new()), got, &sent, &Renumbering::default())
            .first()
            .map(|flaw| flaw.harm)
    }

    #[test]
    fn a_stage_must_agree_where_the_versions_do() {
        let old = outcome(200, r#"{"name": "tea", "version": 1, "tags": ["a"], "at": 5}"#);
        let new = outcome(200, r#"{"title": "tea", "version": 2, "tags": ["a"], "at": 5}"#);
        for (got, expected) in [
            (r#"{"title": "tea", "version": 1, "tags": ["a"], "at": 6}"#, None),
            (r#"{"title": null, "version": 2, "tags": ["a"]}"#, Some(Harm::Lost)),
            (r#"{"name": "tea", "version": 2, "tags": ["a", "a"]}"#, Some(Harm::Differs)),
            (r#"{"name": "tea", "version": 3, "tags": ["a"]}"#, Some(Harm::ThirdValue)),
        ] {
            assert_eq!(worst(&old, Some(&new), &outcome(200, got)), expected, "{got}");
        }
        assert_eq!(worst(&old, Some(&new), &outcome(500, "{}")), Some(Harm::Fails));
    }

    #[test]
    fn a_new_version_that_fails_is_no_reference_until_it_is_accepted() {
        let (old, broken) = (outcome(200, "{}"), outcome(503, "{}"));
        assert_eq!(worst(&old, None, &broken), Some(Harm::Fails));
        assert_eq!(worst(&old, Some(&broken), &broken), None);
        assert_eq!(worst(&outcome(404, "{}"), None, &old), None);
    }

    #[test]
    fn a_field_that_is_left_empty_is_no_intended_change_but_one_that_is_dropped_or_moved_is() {
        let old = outcome(200, r#"{"name": "tea", "tags": [{"id": 7}]}"#);
        for (new, expected) in [
            (r#"{"name": null, "tags": [{"id": 7}]}"#, Some("name")),
            (r#"{"name": "tea", "tags": []}"#, Some("tags")),
            (r#"{"name": null, "title": "tea", "note": ""}"#, None),
        ] {
            let found = versions::emptied(
                &Part::Read(String::new()),
                &old.answer,
                &outcome(200, new).answer,
                &Sent::default(),
            );
            assert_eq!(found.as_ref().map(|one| one.difference.values[0].path.as_str()), expected);
        }
    }

    #[test]
    fn a_denial_may_change_its_form_but_not_become_a_success() {
        let denials = [outcome(401, ""), outcome(403, ""), outcome(302, "http://shop/login/")];
        for old in &denials {
            assert_eq!(worst(old, None, &outcome(200, "")), Some(Harm::Admits));
            assert!(denials.iter().all(|got| worst(old, None, got).is_none()));
        }
        assert_eq!(worst(&outcome(422, ""), None, &outcome(200, "")), None);
    }

    #[test]
    fn the_status_that_the_test_demands_is_no_failure_where_the_old_version_gives_another() {
        for (old, demanded, got, harm) in [
            (200, Some(302), 302, None),
            (403, Some(200), 200, None),
            (200, Some(302), 500, Some(Harm::Fails)),
            (403, Some(401), 200, Some(Harm::Admits)),
            (200, None, 302, Some(Harm::Fails)),
        ] {
            let [old, got] = [old, got].map(|status| outcome(status, ""));
            let logins = &BTreeSet::new();
            let references =
                References { old: &old, new: None, is_served: true, logins, missed_status: demanded };
            assert_eq!(references.failure(&old, &got).map(|flaw| flaw.harm), harm, "{demanded:?}");
        }
    }

    #[test]
    fn another_refusal_is_not_judged_if_the_test_demands_a_success() {
        let [old, got] = [(400, r#"{"why": "stale"}"#), (401, r#"{"why": null}"#)]
            .map(|(status, body)| outcome(status, body));
        assert!(worst(&old, Some(&old), &got).is_some());
        let (new, logins) = (Some([&old; 2]), &BTreeSet::new());
        let references = References { old: &old, new, is_served: true, logins, missed_status: Some(200) };
        let part = Part::Read(String::new());
        assert!(references.judge(&part, &got, &Sent::default(), &Renumbering::default()).is_empty());
    }

    #[test]
    fn a_redirect_may_change_unless_the_request_names_it() {
        for (next, is_wrong) in [("/cart/7?a=b", true), ("cart", false)] {
            let [old, new] = ["/cart/*", "/home"]
                .map(|url| Outcome { values: [next.to_owned()].into(), ..outcome(302, url) });
            let references = References {
                old: &old,
                new: None,
                is_served: true,
                logins: &BTreeSet::new(),
                missed_status: None,
            };
            assert_eq!(references.misleads(&new).is_some(), is_wrong);
        }
    }

    #[test]
    fn entries_of_lists_and_pages_may_change_their_order_but_not_swap_values() {
        for form in [
            r#"[{"name": "A", "cents": X}, {"name": "B", "cents": Y}]"#,
            r#"{"all": [{"who": {"name": "A"}, "bills": [{"cents": X}]}, {"who": {"name": "B"}, "bills": [{"cents": Y}]}]}"#,
            "<table><tr><td><a>A</a></td><td>X</td></tr><tr><td><a>B</a></td><td>Y</td></tr></table>",
        ] {
            let [usual, reordered, swapped] =
                [["zoe", "9", "abe", "5"], ["abe", "5", "zoe", "9"], ["zoe", "5", "abe", "9"]].map(
                    |values| {
                        outcome(
                            200,
                            &"AXBY"
                                .chars()
                                .zip(values)
                                .fold(form.to_owned(), |text, (mark, value)| text.replace(mark, value)),
                        )
                    },
                );
            assert_eq!(
                [reordered, swapped].map(|got| worst(&usual, Some(&usual), &got)),
                [None, Some(Harm::Swapped)],
                "{form}"
            );
        }
    }
}
