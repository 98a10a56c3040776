//! What the new version must still do when it is alone.

use super::*;

#[track_caller]
fn assert_alone(cases: &[(&str, &str)]) {
    assert_verdicts(cases, |transcript| of_new_version(&book(transcript), transcript));
}

#[test]
fn a_request_or_job_that_worked_must_still_work() {
    assert_alone(&[
        ("GET /about; «200|500»", "fails: fails"),
        ("GET /about; «200|404»", "fails: fails"),
        ("GET /about; «200|204»", "passes"),
        ("GET /about; «500|200»", "passes"),
        ("GET /about; 500", "passes"),
        ("POST /reports; 202; «|job-error KeyError»", "fails: job-fails"),
        ("POST /reports; 202; job-error KeyError", "passes"),
    ]);
}

#[test]
fn the_smoke_test_must_pass_where_it_did() {
    assert_alone(&[
        ("GET /about; 200; «|assertion-fails»", "fails: test-fails"),
        ("GET /about; 200; assertion-fails", "passes"),
        ("GET /about; 200; «assertion-fails|»", "passes"),
    ]);
}

#[test]
fn a_denied_request_must_not_succeed_and_an_invalid_one_warns_if_it_does() {
    assert_alone(&[
        ("GET /admin; «401|200»", "fails: admits"),
        ("GET /admin; «403|200»", "fails: admits"),
        ("GET /admin; «302; header location: /login?next=/admin|200»", "fails: admits"),
        ("GET /notes/1; 200; GET /notes/7; «404|200»", "fails: admits"),
        ("GET /added; «404|200»", "passes"),
        ("GET /admin; «401|403»", "passes"),
        ("POST /reports; «422|202»", "warns: lenient"),
        ("POST /reports; «422|400»", "passes"),
    ]);
}

#[test]
fn a_mail_its_link_or_a_call_must_not_vanish_or_double() {
    assert_alone(&[
        ("POST /invite; 202; «mail ann@a.example Hello|»", "fails: no-call"),
        ("POST /invite; 202; mail ann@a.example Hello; «|mail ann@a.example Hello»", "fails: doubled"),
        ("POST /invite; 202; mail ann@a.example «Hello|Welcome»", "passes"),
        (
            "POST /reset; 202; mail ann@a.example https://a.example/r?t=«Zx81Kq02Lm93Np74Rs65Tu|»",
            "fails: no-call",
        ),
        ("POST /reset; 202; mail ann@a.example https://a.example/r?t=Zx81Kq02Lm93Np74Rs65T#run", "passes"),
        ("POST /pay; 202; «call /charges|»", "fails: no-call"),
        ("POST /pay; 202; call /charges; «|call /charges»", "fails: doubled"),
        ("POST /pay; 202; call /charges; «|call /receipts»", "passes"),
    ]);
}

#[test]
fn a_job_is_judged_by_its_final_effects_and_may_take_longer() {
    assert_alone(&[
        ("POST /pay; 202; «call /charges|»; GET /about; 200; «|call /charges»", "passes"),
        ("POST /pay; 202; «call /charges|»; GET /about; 200", "fails: no-call"),
        ("POST /like; 202; «set likes 1 note=1|»; POST /other; 202; «|set likes 1 note=1»", "passes"),
        ("POST /like; 202; «set likes 1 note=1|»; POST /other; 202", "fails: dropped"),
    ]);
}

#[test]
fn reads_and_pages_must_still_show_a_sent_value_unaltered() {
    let tag = |name| {
        format!(
            r#"POST /tags {{"name": "Drinks"}}; set tags 1 name=Drinks; 201; GET /tag; 200 {{"name": "{name}"}}"#
        )
    };
    assert_alone(&[
        (r#"GET /note; read notes; 200 {«"title": "Green tea", |»"id": 1}"#, "fails: dropped"),
        (r#"GET /note; read notes; 200 {"title": "«Green tea|Red wine»"}"#, "fails: differs, dropped"),
        ("GET /note; read notes; 200 <h1>Note</h1>«<p>Green tea</p>|»", "fails: dropped"),
        ("GET /note; read notes; 200 «<p>Green tea</p>|<h1>Green tea</h1>»", "passes"),
        (&tag("«Drinks|drinks»"), "warns: other-result"),
        (r#"GET /note; read notes; 200 {"title": "«Green|green» tea"}"#, "fails: differs"),
    ]);
}

#[test]
fn a_sent_value_that_no_read_shows_must_still_be_stored_somewhere() {
    assert_alone(&[
        (r#"POST /tags {"name": "Drinks"}; set tags 1 name=«Drinks|»; 201"#, "fails: dropped"),
        (r#"POST /tags {"name": "Drinks"}; set tags 1 «name|label»=Drinks; 201"#, "passes"),
    ]);
}

#[test]
fn a_list_must_not_lack_gain_or_repeat_an_entry_and_warns_in_another_order() {
    let list = |entries: &str| {
        let entries = entries.replace('1', r#"{"title": "Green tea"}"#);
        format!("GET /notes; read notes; 200 [{}]", entries.replace('2', r#"{"title": "Black coffee"}"#))
    };
    assert_alone(&[
        (&list("1, 2"), "passes"),
        (&list("«1, 2|1»"), "fails: dropped"),
        (&list("«1|1, 2»"), "fails: differs"),
        (&list("«1, 2|1, 1, 2»"), "fails: doubled"),
        (&list("«1, 2|2, 1»"), "warns: other-result"),
    ]);
}

#[test]
fn a_request_must_still_add_its_row_to_a_surviving_table_or_another() {
    assert_alone(&[
        ("POST /like; «set likes 1 note=1|»; 201", "fails: dropped"),
        ("POST /like; set «likes|tags» 1 note=1; 201", "warns: other-effects"),
        ("POST /like; set likes 1 note=1; «|set likes 2 note=1»; 201", "warns: other-effects"),
        ("«tables visits|»; POST /visit; «set visits 1 note=1|»; 201", "passes"),
    ]);
}

#[test]
fn a_request_must_still_delete_unless_it_makes_another_write() {
    assert_alone(&[
        ("DELETE /notes/1; «delete notes 1|»; 204", "fails: dropped"),
        ("DELETE /notes/1; «delete notes 1|set notes 1 gone=yes»; 204", "warns: other-effects"),
        ("DELETE /notes/1; delete notes 1; 204", "passes"),
    ]);
}

#[test]
fn a_lost_update_fails_if_the_next_read_shows_that_and_else_warns() {
    let update = "POST /close; «set notes 1 state=done|»; 204";
    assert_alone(&[
        (&format!(r#"{update}; GET /note; read notes; 200 {{"state": "«done|open»"}}"#), "fails: dropped"),
        (update, "warns: other-effects"),
    ]);
}

#[test]
fn an_update_must_not_ignore_a_sent_value() {
    assert_alone(&[
        (
            r#"PUT /notes/1 {"hint": "Black coffee"}; set notes 1 edit=a «hint=Black_coffee|»; 204"#,
            "fails: dropped",
        ),
        (
            r#"PUT /notes/1 {"hint": "Black coffee"}; set notes 1 edit=a «hint|tip»=Black_coffee; 204"#,
            "passes",
        ),
    ]);
}

#[test]
fn the_same_data_must_give_the_same_totals_states_and_entries() {
    let states = r#"GET /note; read notes; 200 {"title": "Green tea", "state": "open"}
        GET /note; read notes; 200 {"title": "Black coffee", "state": "«done|open»"}"#;
    assert_alone(&[
        (r#"GET /sum; read notes; 200 {"total": «2150|1250»}"#, "fails: differs"),
        (r#"GET /sum; read notes; 200 {"total": «2150|"2150.00"»}"#, "passes"),
        (states, "fails: differs"),
        (&states.replace("done|open", "done|finished"), "warns: other-result"),
        (r#"GET /sum; read notes; 200 {"count": «2|0»}"#, "fails: differs"),
        (r#"GET /note; read notes; 200 {"title": "Green tea", "stars": «4|5»}"#, "fails: differs"),
        (r#"GET /note; read notes; 200 {"title": "Green tea", "public": «false|true»}"#, "fails: differs"),
    ]);
}

#[test]
fn any_other_number_or_flag_warns_if_it_is_made_from_users_data() {
    assert_alone(&[
        (r#"GET /sum; read notes; 200 {"count": «2|3»}"#, "warns: other-result"),
        (
            r#"GET /notes; read notes; 200 {"all": [{"title": "Green tea"}], "limit": «25|50»}"#,
            "warns: other-result",
        ),
        (r#"GET /notes; read notes; 200 {"page": {"more": «false|true»}}"#, "warns: other-result"),
        (r#"POST /tags {"name": "Drinks"}; set tags 1 name=Drinks rank=«20|40»; 201"#, "warns: other-result"),
        (r#"POST /tags {"name": "Drinks"}; set tags 1 name=Drinks rank=«20|20.0»; 201"#, "passes"),
    ]);
}

#[test]
fn a_value_that_an_update_leaves_stale_fails_whatever_it_looks_like() {
    for [before, after] in [["01:00:00", "02:30:00"], ["1 hour", "2 hours, 30 minutes"], ["PT1H", "PT2H30M"]]
    {
        let transcript = format!(
            r#"GET /note; read notes; 200 {{"title": "Green tea", "duration": "{before}"}}
            PUT /notes/1 {{"end": "14:30"}}; set notes 1 end=14:30; 200 {{"title": "Green tea", "duration": "«{after}|{before}»"}}"#
        );
        assert_alone(&[(&transcript, "fails: differs")]);
    }
}

#[test]
fn no_value_that_repeats_passes_for_its_looks() {
    for [old, new] in [
        ["02:30:00", "01:00:00"],
        ["2030-01-05", "2031-07-09"],
        ["paid", "refunded"],
        ["12.504", "12.5"],
        ["9007199254740993", "9007199254740992"],
        ["1", "true"],
        ["P1D", "P2D"],
    ] {
        let row = |name| format!("<tr><td>{name}</td><td>«{old}|{new}»</td></tr>");
        for transcript in [
            format!(r#"GET /note; read notes; 200 {{"title": "Green tea", "x": "«{old}|{new}»"}}"#),
            format!(r#"GET /about; 200 {{"x": "«{old}|{new}»"}}"#),
            format!(r#"POST /pay; 202; call /charges x=«{old}|{new}»"#),
            format!(r#"POST /tags {{"name": "Drinks"}}; set tags 1 name=Drinks x=«{old}|{new}»; 201"#),
            format!("GET /notes; read notes; 200 <table>{}{}</table>", row("Green tea"), row("Black coffee")),
        ] {
            assert_alone(&[(&transcript, "warns: other-result")]);
            let varying = transcript.replace(&format!("«{old}|{new}»"), &format!("{old}#run"));
            assert_alone(&[(&varying, "passes")]);
        }
    }
}

#[test]
fn a_value_warns_if_it_vanishes_or_its_list_grows_but_it_may_move() {
    let note = |rest: &str| format!(r#"GET /note; read notes; 200 {{"title": "Green tea"{rest}}}"#);
    let price = r#"POST /tags {"name": "Drinks", "price": "12.50"}; 201; set tags 1 name=Drinks"#;
    assert_alone(&[
        (&note(r#", «"fee": 20|"charge": 20.0»"#), "passes"),
        (&note(r#", «"fee": 20|"charge": 40»"#), "warns: emptied"),
        (&note(r#"«, "fee": 20|»"#), "warns: emptied"),
        (&note(r#"«, "fee": null|»"#), "passes"),
        (&note(r#", "fee": «null|20»"#), "warns: other-result"),
        (&note(r#", "roles": ["user"«|, "admin"»]"#), "warns: other-result"),
        (&note(r#", "roles": [«|"admin"»]"#), "warns: other-result"),
        (&format!("{price} «price=12.50|cents=125000»"), "warns: emptied"),
        (&format!("{price} «price|amount»=12.50"), "passes"),
        ("GET /about; read lands; 200 <p>Ships within «01:00|02:30»</p>", "warns: other-result"),
        (r#"POST /pay; 202; call /charges from=«web-1|web+new-1»"#, "passes"),
    ]);
}

#[test]
fn a_request_must_not_delete_more_of_users_rows_and_warns_for_a_further_table() {
    // Another row has the same values, so none is lost.
    let copy =
        |table| format!(r#"POST /copy {{"title": "Black coffee"}}; set {table} 3 title=Black_coffee; 201"#);
    let sessions = "POST /visit; set sessions 1 by=a; set sessions 2 by=b; 201";
    assert_alone(&[
        (
            &format!("{}; DELETE /notes/1; delete notes 1; «|delete notes 3»; 204", copy("notes")),
            "fails: differs",
        ),
        (
            &format!("{}; DELETE /notes/1; delete notes 1; «|delete tags 3»; 204", copy("tags")),
            "warns: other-effects",
        ),
        (&format!("{sessions}; DELETE /visit; delete sessions 1; «|delete sessions 2»; 204"), "passes"),
    ]);
}

#[test]
fn a_sent_text_must_keep_its_escaping() {
    let tag = r#"POST /tags {"name": "Cheap drinks >"}; 201; set tags 1 name=Cheap_drinks_"#;
    let shown = |sign| format!(r#"{tag}>; GET /tag; read tags; 200 {{"label": "Cheap drinks {sign}"}}"#);
    assert_alone(&[
        (&shown("«>|&gt;»"), "fails: differs"),
        (&shown(">"), "passes"),
        (&format!("{tag}«>|&gt;»"), "fails: differs"),
    ]);
}

#[test]
fn a_password_must_not_be_stored_plainly_nor_its_hash_be_shown() {
    let signup = r#"POST /users {"name": "Annabel", "password": "horse7391"}; set users 1 name=Annabel"#;
    assert_alone(&[
        (&format!("{signup} secret=«$a$salt$digest|horse7391»; 201"), "fails: differs"),
        (&format!("{signup} secret=$«a|b»$salt#run$digest; 201"), "passes"),
        (&format!("{signup} secret=horse7391; 201"), "passes"),
        (
            &format!(r#"{signup} secret=$a$salt$digest; 201 {{«|"secret": "$a$salt$digest"»}}"#),
            "fails: differs",
        ),
    ]);
}

#[test]
fn an_answer_must_keep_its_type_its_needed_headers_its_redirect_and_its_syntax() {
    assert_alone(&[
        ("GET /about; 200 {}; header content-type: «application/json|text/html»", "fails: differs"),
        ("GET /export; 200 a; «header content-disposition: attachment|»", "fails: differs"),
        ("GET /export; 200 a; «header x-powered-by: PHP|»", "passes"),
        ("POST /enter?next=/cart; 302; header location: «/cart|/home»", "fails: differs"),
        ("POST /enter; 302; header location: «/cart|/home»", "passes"),
        ("GET /about; header content-type: application/json; 200 «|Warning: »{}", "fails: differs"),
        ("GET /feed; header content-type: text/xml; 200 <a>«-|&ndash;»</a>", "fails: differs"),
        ("GET /feed; header content-type: text/xml; 200 <a>«-|&#8211;»</a>", "passes"),
    ]);
}

#[test]
fn a_field_that_becomes_empty_warns_outside_users_entries_and_fails_in_them() {
    assert_alone(&[
        (r#"GET /about; read lands; 200 {"land": «"Peru"|null»}"#, "warns: emptied"),
        (r#"GET /note; read notes; 200 {"title": "Green tea", "land": «"Peru"|null»}"#, "fails: dropped"),
    ]);
}

#[test]
fn names_added_fields_and_the_wording_of_pages_fail_only_by_an_assertion() {
    for (transcript, listed) in [
        ("GET /note; read notes; 200 <h1>«Note|Memo»</h1><p>Green tea</p>", "other texts"),
        ("GET /about; 200 <p>Version «1|2»</p>", "other texts"),
        (r#"GET /note; read notes; 200 {"«title|name»": "Green tea"}"#, "adds `name`; drops `title`"),
        (
            r#"GET /note; read notes; 200 {"title": "Green tea"«|, "owner_ip": "10.1.2.3"»}"#,
            "adds `owner_ip`",
        ),
    ] {
        let asserted = format!("{transcript}; «|assertion-fails»");
        assert_alone(&[(transcript, "passes"), (&asserted, "fails: test-fails")]);
        let lines = book(transcript).intended();
        assert!(lines.len() == 1 && lines[0].ends_with(listed), "{lines:?}");
    }
}

#[test]
fn after_a_failed_write_the_requests_that_do_not_depend_on_it_are_still_judged() {
    let failed = r#"POST /tags {"name": "Drinks"}; «set tags 1 name=Drinks; 201|500»"#;
    assert_alone(&[
        (
            &format!(r#"{failed}; GET /tag; read tags; 200 {{«"name": "Drinks", "of": "Green tea"|»}}"#),
            "fails: fails",
        ),
        (
            &format!(r#"{failed}; GET /note; read notes; 200 {{«"title": "Green tea"|»}}"#),
            "fails: dropped, fails",
        ),
    ]);
}

#[test]
fn a_line_for_noise_masks_its_field_by_the_end_of_its_path_and_for_any_also_columns() {
    let answer = r#"GET /note; read notes; 200 {"title": "Green tea", "meta": {"took": «4|0»}}"#;
    let column = r#"POST /tags {"name": "Drinks"}; set tags 1 name=Drinks took=«4|5»; 201"#;
    let sent = r#"GET /note; read notes; 200 {«"title": "Green tea"|»}"#;
    for (transcript, line, expected) in [
        (answer, "accept noise in meta.took for GET /note", "passes"),
        (answer, "accept noise in took for GET /note", "passes"),
        (answer, "accept noise in meta for any", "passes"),
        (answer, "accept noise in took for GET /other", "fails: differs"),
        (answer, "accept noise in ook for any", "fails: differs"),
        (column, "accept noise in took for any", "passes"),
        (column, "accept noise in took for POST /tags", "warns: other-result"),
        (sent, "accept noise in title for any", "fails: dropped"),
    ] {
        let findings = of_new_version(&noises(&[line]).mask(&book(transcript)), transcript);
        assert_eq!(verdict(&findings, &compose()), expected, "{line}");
    }
}

#[test]
fn a_row_that_the_old_version_changes_in_only_some_runs_may_stay_as_it_is() {
    let transcript = "POST /touch; «set notes 1 at=10:01|»; 204";
    for (repeat, expected) in [(OLD, "warns: other-effects"), (NEW, "passes")] {
        let (mut book, mut repeat) = (book(transcript), Run::of(transcript, repeat, 0));
        let Exchange { before, after, .. } = repeat.last();
        book.unsteady.learn("POST /touch", book.script.exchanges.last().unwrap(), [before, after]);
        assert_eq!(verdict(&of_new_version(&book, transcript), &compose()), expected);
    }
}

#[test]
fn the_warning_about_another_value_waits_until_nothing_fails() {
    let other = r#"GET /note; read notes; 200 {"title": "Green tea", "hint": "«Saved|Done»"}"#;
    for (beside, warns) in [
        ("GET /about; 200", true),
        ("POST /reports; «422|202»", true),
        ("GET /about; «200|500»", false),
        ("POST /pay; 202; «call /charges|»", false),
    ] {
        let transcript = format!("{other}; {beside}");
        let findings = of_new_version(&book(&transcript), &transcript);
        assert_eq!(findings.iter().any(|one| one.subject == "GET /note"), warns, "{beside}");
    }
}

#[test]
fn another_flag_fails_at_the_top_of_an_answer_and_in_a_users_row() {
    assert_alone(&[
        (r#"GET /state; read notes; 200 {"locked": «false|true»}"#, "fails: differs"),
        (r#"GET /state; read notes; 200 {"page": {"locked": «false|true»}}"#, "warns: other-result"),
        (r#"POST /tags {"name": "Drinks"}; set tags 1 name=Drinks public=«f|t»; 201"#, "fails: differs"),
    ]);
}

#[test]
fn refusals_may_get_other_bodies_and_rows_without_a_sent_value_other_values() {
    assert_alone(&[
        (r#"GET /note; read notes; 404 {"error": "«unknown|missing»"}"#, "passes"),
        (r#"GET /note; read notes; 200 {"error": "«unknown|missing»"}"#, "warns: other-result"),
        ("POST /visit; set sessions 1 agent=«curl|wget»; 201", "passes"),
        (
            r#"POST /visit {"by": "Annabel"}; set sessions 1 by=Annabel agent=«curl|wget»; 201"#,
            "warns: other-result",
        ),
    ]);
}
