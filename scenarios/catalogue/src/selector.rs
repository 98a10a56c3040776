//! Selects questions by the words of `--only`.
//!
//! A family means the same everywhere. Other words are matched as each command line of a release has them: a survey prefers
//! a whole ID or sentence, a stage may be named by any part of these, and a regression by `worse:` and its ID.

use crate::check;
use crate::family::Family;
use crate::id::Id;
use crate::kinds::Kind;
use crate::released::is_alias;
use crate::spec::Isolation;

/// Selects all regressions. With a colon, it begins the ID of one.
pub const WORSE: &str = "worse";

/// A question of a survey, as far as its selection depends on it.
pub trait Candidate {
    /// Its ID.
    fn parts(&self) -> Id<'_>;
    /// The question in words.
    fn sentence(&self) -> &str;
    /// The IDs of the released questions that it has replaced.
    fn aliases(&self) -> &[String];
    /// Whether it is asked only on request.
    fn is_rare(&self) -> bool;
}

/// The values of `--only`. A question is selected if any of them selects it.
#[derive(Clone, Debug, Default)]
pub struct Selector(Vec<String>);

impl Selector {
    /// The selector of all these values.
    pub fn new(only: &[String]) -> Self {
        Self(only.to_vec())
    }

    /// The selector of one value.
    pub fn one(words: &str) -> Self {
        Self(vec![words.to_owned()])
    }

    fn values(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    fn has_family_of(&self, kind: Kind) -> bool {
        self.values().filter_map(Family::named).any(|family| kind.is_in(family))
    }

    /// Whether it has the whole ID or sentence of `question`, which names nothing else. `poison` is an ID, but means its family.
    pub fn names_exactly(&self, question: &impl Candidate) -> bool {
        self.values().any(|words| is_exactly(question, words))
    }

    /// Whether it selects `question` by a family, and not by words of its sentence.
    pub fn has_only_by_family(&self, question: &impl Candidate) -> bool {
        self.has_family_of(question.parts().kind)
            && !self.values().any(|words| question.sentence().contains(words))
    }

    /// The questions of a survey that it selects among `all`.
    pub fn among<'a, Q: Candidate>(&self, all: &'a [Q]) -> Vec<&'a Q> {
        let named = self.values().flat_map(|words| named(all, words));
        named.chain(all.iter().filter(|question| self.has_only_by_family(*question))).collect()
    }

    /// Whether it selects the stage with this `id` and `sentence`. Without any value, it selects all.
    pub fn has_stage(&self, id: &str, sentence: &str) -> bool {
        let has_words =
            |words: &str| id.contains(words) || sentence.to_lowercase().contains(&words.to_lowercase());
        self.0.is_empty()
            || Id::read(id, None).is_some_and(|id| self.has_family_of(id.kind))
            || self.values().any(has_words)
    }

    /// Whether it selects the regressions of this `kind` that a change touches. Without any value, it selects all.
    pub fn has_regressions_of(&self, kind: Kind) -> bool {
        self.0.is_empty() || self.values().any(|words| words == WORSE) || self.has_family_of(kind)
    }

    /// The IDs of the regressions that it names. Those are asked even if the change doesn't touch them.
    pub fn regression_ids(&self) -> impl Iterator<Item = &str> {
        self.values().filter_map(|words| words.strip_prefix(WORSE)?.strip_prefix(':'))
    }

    /// Whether it names all regressions, or a family of them.
    pub fn names_several_regressions(&self) -> bool {
        self.values().any(|words| words == WORSE || Family::named(words).is_some())
    }

    /// Whether it names any regression.
    pub fn names_regressions(&self) -> bool {
        self.names_several_regressions() || self.regression_ids().next().is_some()
    }

    /// Whether it names families or single questions.
    pub fn is_narrow(&self) -> bool {
        self.values().any(|words| words != WORSE)
    }
}

fn is_exactly(question: &impl Candidate, words: &str) -> bool {
    Family::named(words).is_none() && (question.sentence() == words || question.parts().to_string() == words)
}

/// The questions that `words` name. The first way of reading them that finds any holds.
fn named<'a, Q: Candidate>(all: &'a [Q], words: &str) -> Vec<&'a Q> {
    let some = |found: Vec<&'a Q>| (!found.is_empty()).then_some(found);
    some(by_id(all, words)).or_else(|| some(by_check(all, words))).unwrap_or_else(|| by_sentence(all, words))
}

fn by_id<'a, Q: Candidate>(all: &'a [Q], words: &str) -> Vec<&'a Q> {
    let exact = all.iter().find(|question| is_exactly(*question, words));
    Vec::from_iter(exact.or_else(|| all.iter().find(|question| is_alias(question.aliases(), words))))
}

fn by_check<'a, Q: Candidate>(all: &'a [Q], words: &str) -> Vec<&'a Q> {
    if Family::named(words).is_some() {
        return Vec::new();
    }
    let ids = check::chosen(&Vec::from_iter(all.iter().map(Q::parts)), words);
    all.iter().filter(|question| ids.contains(&question.parts())).collect()
}

fn by_sentence<'a, Q: Candidate>(all: &'a [Q], words: &str) -> Vec<&'a Q> {
    let is_lasting = |question: &Q| question.parts().kind.spec().isolation != Isolation::Passing;
    let mut found = Vec::from_iter(all.iter().filter(|question| question.sentence().contains(words)));
    // The name of an operation must not bring in the failover of a database without a standby.
    if !found.iter().copied().all(is_lasting) {
        found.retain(|question| !(is_lasting(question) && question.is_rare()));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec::Mode;

    struct Question(Id<'static>, &'static str);

    impl Candidate for Question {
        fn parts(&self) -> Id<'_> {
            self.0
        }
        fn sentence(&self) -> &str {
            self.1
        }
        fn aliases(&self) -> &[String] {
            &[]
        }
        fn is_rare(&self) -> bool {
            false
        }
    }

    fn selected(words: &str) -> Vec<String> {
        let all = [
            Question(Kind::Crash.about("db"), "db crashes"),
            Question(Kind::CrashWhileDown.about("db:api"), "db crashes while api is down"),
            Question(Kind::AllCrash.into(), "all crash together"),
            Question(Kind::Poison.into(), "poisonous requests reach all instances"),
            Question(
                Id::from(Kind::PoisonedFields).of("PUT /a"),
                "PUT /a: a poison client damages each field",
            ),
        ];
        Selector::one(words).among(&all).iter().map(|question| question.0.to_string()).collect()
    }

    #[test]
    fn a_whole_id_or_sentence_means_itself_and_a_family_all_its_kinds() {
        assert_eq!(selected("crash:db"), ["crash:db"]);
        assert_eq!(selected("db crashes"), ["crash:db"]);
        assert_eq!(selected("db crash"), ["crash:db", "crash-while-down:db:api"]);
        assert_eq!(selected("crashes"), ["crash:db", "crash-while-down:db:api", "all-crash"]);
        assert_eq!(selected("poison"), ["poison", "PUT /a:poison"]);
        assert!(selected("disks").is_empty());
    }

    #[test]
    fn a_family_selects_its_stages() {
        let has = |words, kind: Kind| Selector::one(words).has_stage(&kind.id(&["web"]), "");
        assert!(Kind::of_mode(Mode::Stage).all(|kind| has("rollouts", kind)));
        assert!(has("races", Kind::VersionsRace) && has("crashes", Kind::MigrationKilled));
        assert!(!has("races", Kind::BothVersions) && !has("disks", Kind::BothVersions));
        assert!(has("change:both", Kind::BothVersions) && !has("change:both", Kind::Warm));
    }

    #[test]
    fn regressions_are_named_by_their_word_a_family_or_an_id() {
        for (words, names_any, has_races) in [
            ("worse", true, true),
            ("races", true, true),
            ("disks", true, false),
            ("worse:down:db", true, false),
            ("worsening", false, false),
        ] {
            let selector = Selector::one(words);
            assert_eq!(selector.names_regressions(), names_any, "{words}");
            assert_eq!(selector.has_regressions_of(Kind::AtOnce), has_races, "{words}");
        }
    }
}
