//! A change answers for the places that only the team can judge, if it adds them.

use super::Project;

const VOUCHERS: &str = r#"rm -r ./*; cp "$CONTACTS"/../../changes/vouchers/* ."#;
const UNLOCK: &str = "sed -i '/BEGIN IMMEDIATE/d' app.py";
const RACES: &str = "hogwash survive --from HEAD --no-lines --jobs 1 --strict --only races";

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_voucher_that_can_now_be_redeemed_twice_is_named() {
    needs_programs!();
    let Some(project) = Project::new(VOUCHERS) else { return };
    let words = ["Not judged: if POST /redemptions", "accept race in answers for POST /redemptions"];
    project.run(&format!("{UNLOCK}; {RACES}"), 5, &words);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_renamed_variable_answers_for_no_old_doubt() {
    needs_programs!();
    let Some(project) = Project::new(&format!("{VOUCHERS}; {UNLOCK}")) else { return };
    let text = project.run(&format!("sed -i 's/is_valid/is_unused/' app.py; {RACES}"), 0, &["worse? not in"]);
    // `--only` leaves the questions about the rollout open.
    assert!(!text.replace("? not judged", "").to_lowercase().contains("not judged"), "{text}");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_check_that_gives_way_to_other_code_is_named_and_a_renamed_one_is_not() {
    needs_programs!();
    let check = r"sed -i 's/^def connect/def check_length(code):\n    assert len(code) < 99\n\n\n&/; s/^        with connect/        check_length(code)\n&/' app.py";
    let Some(project) = Project::new(&format!("{VOUCHERS}; {check}")) else { return };
    let survive = "hogwash survive --from HEAD --no-lines --jobs 1 --set workload.regressions=off";
    let words =
        ["Can it roll out? yes", "Not judged: what the code was for that is removed or replaced at app.py:"];
    project.run(&format!("sed -i 's/  check_length(code)/  print(code)/' app.py; {survive}"), 0, &words);
    let rename = format!("git checkout -q .; sed -i 's/check_length/limit_length/' app.py; {survive}");
    let text = project.run(&rename, 0, &["Can it roll out? yes"]);
    assert!(!text.contains("Not judged"), "{text}");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn each_bug_that_looks_harmless_fails_or_is_named() {
    needs_programs!();
    if crate::survive::is_missing("postgres") || crate::survive::is_missing("redis") {
        return;
    }
    let Some(project) = Project::new(r#"rm -r ./*; cp "$CONTACTS"/../../changes/purse/* ."#) else { return };
    let only = ["notes:odd-text:0", "bonuses:at-once", "deposits: web crashes", "events:backup:db"];
    let only = only.map(|question| format!("--only 'POST /{question}'")).join(" ");
    let words = [
        "POST /bonuses: db.entries has a new row twice  [medium, fails]",
        "POST /payments stays half done  [medium, fails]",
        "not judged: a retry after the stored failure leaves db.wallet",
        "text in db.notes keeps ordinary text as it was sent, but not this one",
        "cache.seen still has the ID of the lost entity",
        "differ even between runs without faults: receipt in db.entries\n",
    ];
    project.run(&format!("hogwash survive . --no-lines --jobs 1 --only 503 {only}"), 1, &words);
}
