//! How a stage of the rollout is compared with both versions.

use super::super::rig::Down;
use super::super::{Health, oracle};
use super::*;
use crate::future::{Logged, Period, Work};
use invariants::outcomes::versions::{self, compare_dump};

fn in_stage(book: &Book, transcript: &str, kind: StageKind) -> Pass {
    Run::of(transcript, STAGE, 5).pass(&book.script, Some(&reached(kind)))
}

fn of_stage(transcript: &str) -> Vec<Finding> {
    let book = book(transcript);
    judged(&book, &in_stage(&book, transcript, StageKind::Both))
}

/// The findings of a stage that has only this `event`.
fn of_event(book: &Book, kind: StageKind, event: Event) -> Vec<Finding> {
    let mut pass = Pass::default();
    pass.seen.push(seen(Some(&reached(kind)), event));
    judged(book, &pass)
}

#[test]
fn a_stage_must_give_what_both_versions_do_and_warns_for_a_third_value() {
    let swapped =
        r#"GET /notes; 200 [{"title": "Green tea", "n": «4|4|5»}, {"title": "Black coffee", "n": «5|5|4»}]"#;
    let cases = [
        ("GET /about; «200|200|500»", "fails: fails"),
        (r#"GET /about; 200 {"land": «"Peru"|"Peru"|null»}"#, "fails: lost"),
        (r#"GET /about; 200 {"lands": ["Peru"«||, "Chad"»]}"#, "fails: differs"),
        (swapped, "fails: swapped"),
        (r#"GET /about; 200 {"land": "«Peru|Chad|Peru»"}"#, "passes"),
        (r#"GET /about; 200 {"land": "«Peru|Chad|Chad»"}"#, "passes"),
        (r#"GET /about; 200 {"land": "«Peru|Chad|Mali»"}"#, "warns: third-value"),
    ];
    assert_verdicts(&cases, of_stage);
}

#[test]
fn only_values_that_repeat_are_compared_and_of_a_page_only_its_status_and_texts() {
    let cases = [
        (r#"GET /about; 200 {"at": "10:0«#run|1|2»"}"#, "passes"),
        (r#"GET /about; 200 {"at": "10:0«1|1|2»"}"#, "fails: lost"),
        (
            r#"GET /about; 200 «<p class="a">Peru</p>|<p class="a">Peru</p>|<div id="b"><b>Peru</b></div>»"#,
            "passes",
        ),
        ("GET /about; 200 <p>«Peru|Peru|Chad»</p>", "fails: lost"),
        ("GET /about; «200|200|404» <p>Peru</p>", "fails: fails"),
    ];
    assert_verdicts(&cases, of_stage);
}

#[test]
fn a_step_of_the_rollout_must_keep_users_rows_in_the_columns_on_which_the_versions_agree() {
    let ranked =
        |ranks| format!("POST /rank; set notes 1 rank={ranks}; 204; rollout; «||set notes 1 rank=c»");
    let cases = [
        ("rollout", "passes"),
        ("rollout; «||delete notes 1»", "fails: lost"),
        ("rollout; «||set notes 3 title=Green_tea price=1250»", "fails: doubled"),
        ("rollout; «||set notes 1 price=900; set notes 2 price=1250»", "fails: swapped"),
        (&ranked("a"), "fails: lost"),
        (&ranked("«a|b»"), "passes"),
        ("rollout; «||delete notes 1; set notes 7 title=Green_tea price=1250»", "warns: renumbered"),
    ];
    assert_verdicts(&cases, of_stage);
}

#[test]
fn lost_rows_without_a_sent_value_warn_unless_a_new_installation_has_them() {
    let cases = [
        ("POST /like; set likes 1 note=1; 201; rollout; «||delete likes 1»", "warns: shrinks"),
        ("rollout; «||delete lands 1»", "fails: lost"),
        ("rollout; «||set lands 2 code=TD»", "passes"),
    ];
    assert_verdicts(&cases, of_stage);
}

#[test]
fn a_table_of_a_dump_that_is_too_large_to_read_is_not_compared() {
    let dump = |mail: &str, is_large| {
        let mut table = versions::Table::default();
        table.is_large = is_large;
        table.add(None, fields(mail), |_| true);
        Tables::from([("db.users".to_owned(), table)])
    };
    let losses = |is_large| {
        let all = compare_dump(&dump("mail=a", is_large), &dump("mail=", is_large), &BTreeSet::new());
        Vec::from_iter(all.into_iter().map(|one| oracle::Flaw::from(one).harm.word()))
    };
    assert_eq!([losses(false), losses(true)], [vec!["shrinks"], vec![]]);
}

#[test]
fn what_fails_in_the_control_too_is_not_judged() {
    let stage = r#"GET /about; «200|200|500»; GET /help; 200 {"land": "«Peru|Peru|Chad»"}"#;
    for (control, expected, health) in [
        ("GET /about; 200; GET /help; 200 {\"land\": \"Peru\"}", "fails: fails, lost", Health::Fails),
        ("GET /about; 500; GET /help; 200 {\"land\": \"Peru\"}", "fails: lost", Health::NotJudged),
        ("GET /about; 200; GET /help; 200 {\"land\": \"Mali\"}", "fails: fails", Health::Fails),
        ("GET /about; 500; GET /help; 500", "passes", Health::NotJudged),
    ] {
        let book = book(stage);
        let [pass, of_control] = [stage, control].map(|text| in_stage(&book, text, StageKind::Both));
        let usual = book.mismatches(&of_control, &compose());
        let all = book.mismatches(&pass, &compose()).into_iter();
        let (excused, open): (Vec<_>, Vec<_>) =
            all.partition(|one| usual.iter().any(|other| one.is_explained_by(other)));
        let answer = Verdict::of(&book, &compose(), &pass, &open, &excused);
        assert_eq!(verdict(&answer.findings, &compose()), expected, "{control}");
        assert!(answer.visits[0].operations.contains(&("GET /about".to_owned(), health)), "{control}");
    }
}

#[test]
fn a_new_login_comes_with_the_pages_whose_tokens_its_forms_send() {
    let session = r#"GET /login; set sessions 1 token=a; 200 <input value="Tk11aa22bb33">
        POST /login {"form": "Tk11aa22bb33", "password": "horse7391"}; 204; header set-cookie: id=Zx81Kq02Lm93
        GET /edit; sends cookie: id=Zx81Kq02Lm93; 200 <input value="Tk44cc55dd66">
        GET /account; sends cookie: id=Zx81Kq02Lm93; 200
        POST /edit {"form": "Tk44cc55dd66"}; sends cookie: id=Zx81Kq02Lm93; set tags 1 name=a; 204"#;
    let script = script(session);
    let [login_page, login, edit_page, account, edit] = [2, 3, 4, 5, 6];
    assert_eq!(script.login_for(edit, edit), [login_page, login, edit_page]);
    assert_eq!(script.login_for(account, edit), [login_page, login, edit_page]);
    assert_eq!(script.login_for(account, edit + 1), [login_page, login]);
}

#[test]
fn a_client_that_is_turned_away_repeats_its_login_unless_it_has_logged_out() {
    let session = r#"POST /login {"password": "horse7391"}; 204; header set-cookie: id=Zx81Kq02Lm93
        GET /account; sends cookie: id=Zx81Kq02Lm93; 200
        POST /logout; sends cookie: id=Zx81Kq02Lm93; 204"#;
    let script = script(session);
    let [login, account, logout] = [2, 3, 4];
    assert_eq!(script.login_for(account, logout), [login]);
    assert!(script.login_for(account, logout + 1).is_empty());
    let is_turned_away = |answer: &str| {
        let got = outcome(Run::of(&format!("GET /account; {answer}"), OLD, 0).last());
        got.is_turned_away(&script.exchanges[account].response)
    };
    let answers = ["401", "302; header location: /login", "200", "404", "500"];
    assert_eq!(answers.map(is_turned_away), [true, true, false, false, false]);
}

#[test]
fn after_a_failed_write_a_stage_is_judged_by_the_requests_that_do_not_depend_on_it() {
    let read = |table| {
        format!(
            r#"POST /tags {{"name": "Drinks"}}; «set tags 1 name=Drinks; 201|set tags 1 name=Drinks; 201|500»
            GET /list; read {table}; 200 {{"land": "«Peru|Peru|Chad»"}}"#
        )
    };
    assert_verdicts(&[(&read("tags"), "fails: fails"), (&read("lands"), "fails: fails, lost")], of_stage);
}

#[test]
fn a_link_that_breaks_with_the_other_version_warns_unless_links_are_required() {
    let page = |name| format!(r#"GET /; 200 <a href="/{name}.css">Go</a>; GET /{name}.css; «200|200|404»"#);
    let strict = change(Update::Recreate, &[Requirement::Links]);
    for (name, expected) in
        [("«old|new|old»", ["warns: link", "fails: link"]), ("same", ["fails: fails", "fails: fails"])]
    {
        let findings = of_stage(&page(name));
        assert_eq!([verdict(&findings, &compose()), verdict(&findings, &strict)], expected);
    }
}

#[test]
fn a_form_that_lacks_the_new_versions_fields_only_warns() {
    let transcript = "POST /reports; «202|202|403»";
    for (has_new_fields, expected) in [(true, "warns: link"), (false, "fails: fails")] {
        let mut book = book(transcript);
        for seen in book.new.iter_mut().flatten().flat_map(|pass| &mut pass.seen) {
            if let Event::Answer(_, outcome) = &mut seen.event {
                outcome.has_new_fields = has_new_fields;
            }
        }
        let findings = judged(&book, &in_stage(&book, transcript, StageKind::Both));
        assert_eq!(verdict(&findings, &compose()), expected);
    }
}

#[test]
fn a_new_version_that_does_not_start_fails_and_an_old_one_after_the_rollback_warns() {
    for (kind, expected) in
        [(StageKind::Finished, "fails: no-start"), (StageKind::RolledBack, "warns: no-rollback")]
    {
        let down = Event::Down(Down { unit: 0, how: "it exits with 1".to_owned(), clues: Box::default() });
        assert_eq!(verdict(&of_event(&book(""), kind, down), &compose()), expected);
    }
}

#[test]
fn a_scheduled_job_fails_if_it_fails_at_each_run_and_did_not_before() {
    let period = |fails: bool| {
        let (role, line) = ("cron".to_owned(), "KeyError: due".to_owned());
        let work = Work { role: role.clone(), words: "INSERT reports".to_owned() };
        let error =
            Logged { role: role.clone(), source: None, pattern: line.clone(), line, is_complaint: true };
        if fails {
            Period { lines: vec![error], failing: [role].into(), ..Period::default() }
        } else {
            Period { work: [work].into(), ..Period::default() }
        }
    };
    for (old, new, expected) in [
        ([false; 2], [true; 2], "fails: job-fails"),
        ([false; 2], [false, true], "passes"),
        ([false; 2], [true, false], "passes"),
        ([true; 2], [true; 2], "passes"),
    ] {
        let mut book = book("");
        book.old.seen.push(seen(None, Event::Future(old.map(period).into())));
        let findings = of_event(&book, StageKind::Finished, Event::Future(new.map(period).into()));
        assert_eq!(verdict(&findings, &compose()), expected, "{old:?} {new:?}");
    }
}

#[test]
fn the_fingerprint_of_a_failure_has_its_status_and_error_but_no_ids() {
    let line = |status: u16, error: &str| {
        let (book, mut run) = (book("GET /about; 200"), Run::of(&format!("GET /about; {status}"), OLD, 0));
        let mut got = outcome(run.last());
        got.clues.error = Some(error.to_owned());
        of_event(&book, StageKind::Both, Event::Answer(main_slot(2), got.into()))[0].accepting()
    };
    let usual = line(500, "no row 17");
    assert!(usual.starts_with("accept fails in the change for GET /about @"), "{usual}");
    let others = [line(500, "no row 18"), line(404, "no row 17"), line(500, "no column 17")];
    assert_eq!(others.map(|other| other == usual), [true, false, false]);
}
