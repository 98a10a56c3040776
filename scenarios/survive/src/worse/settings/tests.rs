use super::*;

#[test]
fn only_a_setting_whose_return_cures_the_harm_is_blamed() {
    let all = Vec::from_iter(0..7);
    for culprit in 0..8 {
        assert_eq!(bisect(&all, |taken| Ok(taken.contains(&culprit))).unwrap(), all.get(culprit));
    }
    assert_eq!(bisect(&all, |taken| Ok(taken.contains(&1) && taken.contains(&2))).unwrap(), None);
}

#[test]
fn a_line_shows_its_settings_and_no_key() {
    let lines =
        ["  bWFkZSB1cA==", r#""app" "horse""#, "user app on >s3cretpw", "retry http_503 after=3600000ms;"];
    assert_eq!(lines.map(without_keys), ["***", "***", "user app on >***", lines[3]]);
}

#[test]
fn variables_flags_and_lines_are_named_and_taken_back_one_by_one() {
    let [old, new] = [
            r#"run = 'a -w 4 -t 9', shared = 'old_a:/a old_b:/b', env = { POOL = 5, PASSWORD = 'first' }, texts = { '/c' = "x 1\ny 2\n" }"#,
            r#"run = 'a -w 1 -t 8 -q', shared = 'new_a:/a new_d:/d', env = { POOL = 50, PASSWORD = 'second' }, texts = { '/c' = "y 2\nz 3\n" }"#,
        ]
        .map(|keys| crate::plan_of(&format!("nodes.web = {{ {keys} }}")));
    let roles = ["web".to_owned()].into();
    let all = changed([&old, &new], &roles);
    let expected = [
        "PASSWORD of web differs",
        "POOL of web was `5`, and is `50`",
        "the command of web had `-w 4`, and has `-w 1`",
        "the command of web had `-t 9`, and has `-t 8`",
        "the command of web now has `-q`",
        "/c:1 of web no longer has `x 1`",
        "/c:2 of web now has `z 3`",
        "web no longer mounts /b",
        "web now mounts /d",
    ];
    assert_eq!(Vec::from_iter(all.iter().map(|one| one.words([&old, &new]))), expected);
    for left in 0..all.len() {
        let plan = taken_back(new.clone(), &all[left..], Path::new("")).unwrap();
        assert_eq!(changed([&old, &plan], &roles), all[..left]);
    }
}

/// The parts of a change that turns the `old` text of `/app.py` into the `new` one.
#[expect(clippy::disallowed_methods, reason = "changed files are on the host")]
fn of_edit(plan: &Plan, old: &str, new: &str) -> Parts {
    let folder = tempfile::tempdir().unwrap();
    let [old, new] = [("old.py", old), ("new.py", new)].map(|(name, text)| {
        fs::write(folder.path().join(name), text).unwrap();
        Some(folder.path().join(name))
    });
    let path = Some("/app.py".to_owned());
    let files = vec![ChangedFile { service: "web".to_owned(), path, old, new, library: None }];
    Parts::of([plan; 2], &Comparison { files, ..super::super::tests::comparison(plan) })
}

#[test]
fn edits_in_more_than_32_places_are_not_taken_back() {
    let plan = crate::plan_of("nodes.web.run = 'true'");
    let count = |places| {
        let text = |value| String::from_iter((0..places).map(|at| format!("a{at} = {value}\nb{at} = 0\n")));
        of_edit(&plan, &text(1), &text(2)).count()
    };
    assert_eq!([32, 33].map(count), [32, 0]);
}

#[test]
fn only_the_changed_lines_of_the_functions_that_a_request_runs_are_quoted() {
    let plan = crate::plan_of("nodes.web.run = 'true'");
    let text = |value| format!("def pay():\n    fee = {value}\n\ndef unused():\n    tax = {value}\n");
    let parts = of_edit(&plan, &text(1), &text(2));
    for (line, expected) in [(2, "fee = 2"), (5, "tax = 2")] {
        let file = parts.names.values().next().unwrap().clone();
        let function = Function { file, line, last_line: line, ..Function::default() };
        let quoted = parts.within(&[&function].into()).words([&plan; 2]);
        assert!(matches!(&quoted[..], [one] if one.contains(expected)), "{quoted:?}");
    }
}
