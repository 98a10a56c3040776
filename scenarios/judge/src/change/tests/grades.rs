//! Which findings fail in which rollout, and which lines accept them.

use super::super::{AcceptLines, Harm};
use super::*;

fn finding(harm: Harm, kind: StageKind, is_reached: bool) -> Finding {
    Finding::new(harm, "GET /".to_owned(), Stage::new(kind, "", is_reached), vec!["it differs".to_owned()])
}

#[test]
fn a_finding_fails_by_default_or_only_with_its_own_requirement() {
    use Requirement::{KnownValues, Links, NoWaits, Resume, Rollback};
    use StageKind::{Both, Finished, Migrating, Partial, RolledBack};
    const ALL: [Requirement; 5] = [Rollback, Resume, NoWaits, Links, KnownValues];
    // Each with whether its stage is reached, whether it fails by default, and the requirements under which it does.
    for (harm, kind, is_reached, by_default, required) in [
        (Harm::NoStart, Migrating, true, true, &ALL[..]),
        (Harm::RuleFails, Finished, true, true, &ALL),
        (Harm::Fails, Partial, true, true, &ALL),
        (Harm::Fails, Partial, false, false, &[]),
        (Harm::Fails, Both, false, false, &[]),
        (Harm::Repeated, Migrating, true, true, &ALL),
        (Harm::Blocks, Migrating, true, true, &ALL),
        (Harm::Blocks, Migrating, false, false, &[NoWaits]),
        (Harm::AtOnce, Migrating, true, true, &ALL),
        (Harm::AtOnce, Migrating, false, false, &[]),
        (Harm::Fails, RolledBack, true, false, &[Rollback]),
        (Harm::NoRollback, RolledBack, true, false, &[Rollback]),
        (Harm::NoResume, Migrating, true, false, &[Resume]),
        (Harm::Waits, Migrating, true, false, &[NoWaits]),
        (Harm::PooledLock, Finished, true, false, &[NoWaits]),
        (Harm::Shrinks, Finished, true, false, &[KnownValues]),
        (Harm::Link, Both, true, false, &[Links]),
        (Harm::ThirdValue, Both, true, false, &[KnownValues]),
    ] {
        let one = finding(harm, kind, is_reached);
        let failing =
            Vec::from_iter(ALL.into_iter().filter(|own| one.fails(&change(Update::Recreate, &[*own]))));
        assert_eq!((one.fails(&compose()), &failing[..]), (by_default, required), "{one:?}");
    }
}

#[test]
fn a_broken_rollback_fails_a_rolling_deployment_but_no_guessed_one() {
    let broken = finding(Harm::Fails, StageKind::RolledBack, true);
    let fails = |is_overlap_guessed| broken.fails(&Change { is_overlap_guessed, ..change(ROLLING, &[]) });
    assert_eq!([false, true].map(fails), [true, false]);
}

#[test]
fn a_line_without_a_fingerprint_accepts_each_difference_of_its_kind_and_operation() {
    for (line, harm, is_accepted) in [
        ("accept dropped in the change for GET /", Harm::Dropped, true),
        ("accept dropped in the change for GET /", Harm::Differs, false),
        ("accept dropped in the change for GET /other", Harm::Dropped, false),
        ("accept dropped in the change for GET / @00000000", Harm::Dropped, false),
        ("accept rule-fails in the change for GET /", Harm::RuleFails, true),
        ("accept test-fails in the change for GET /", Harm::TestFails, true),
        ("accept fails in the change for GET /", Harm::TestFails, false),
        ("accept any in the change for GET /", Harm::TestFails, false),
    ] {
        // The old version has the line too.
        let change = Change { spent: AcceptLines::with_fingerprints(line), ..compose() };
        let lines = AcceptLines::new(&[line.to_owned()].into(), &change);
        let found = lines.accepting(&finding(harm, StageKind::Finished, true));
        assert_eq!(found.is_some(), is_accepted, "{line}: {harm:?}");
    }
}

#[test]
fn the_line_of_a_finding_accepts_no_other_field_or_value_of_its_operation() {
    let found = |fields: &str| {
        let transcript = format!(r#"GET /note; read notes; 200 {{"title": "Green tea", {fields}}}"#);
        of_new_version(&book(&transcript), &transcript).remove(0)
    };
    let lines = AcceptLines::new(&[found(r#""fee": «20|40»"#).accepting()].into(), &compose());
    let others =
        [r#""fee": «20|40»"#, r#""fee": «20|60»"#, r#""tax": «20|40»"#, r#""fee": «20|40», "tax": «3|4»"#];
    assert_eq!(others.map(|fields| lines.accepting(&found(fields)).is_some()), [true, false, false, false]);
}
