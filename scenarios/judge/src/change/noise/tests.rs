use super::super::tests::{book, of_new_version};
use super::*;

#[test]
fn only_a_difference_in_what_no_user_has_sent_is_checked_for_noise() {
    // Whether its answers, the columns and its writes are repeated.
    for (transcript, expected) in [
        (r#"GET /note; read notes; 200 {"title": "Green tea", "took": «0|1»}"#, [true, false, false]),
        (r#"GET /note; read notes; 200 {«"title": "Green tea"|»}"#, [false; 3]),
        (r#"POST /tags {"name": "Drinks"}; set tags 1 name=Drinks took=«4|5»; 201"#, [false, true, false]),
        ("POST /touch; «set notes 1 at=10:01|»; 204", [false, false, true]),
        (r#"POST /tags {"name": "Drinks"}; «set tags 1 name=Drinks|»; 201"#, [false; 3]),
    ] {
        let book = book(transcript);
        let findings = of_new_version(&book, transcript);
        assert!(!findings.is_empty(), "{transcript}");
        let Suspects { answers, has_columns, writes, .. } =
            Noises::default().suspects(&book.script, &findings);
        assert_eq!([!answers.is_empty(), has_columns, !writes.is_empty()], expected, "{transcript}");
    }
}

#[test]
fn costlier_requests_get_fewer_repeats() {
    let costs = [0, 100_000, 10_000_000];
    assert_eq!(costs.map(|cost| repeats(BRANCHES, cost)), [32, 20, 8]);
    assert_eq!(costs.map(|cost| repeats(READS, cost)), [64, 20, 16]);
}
