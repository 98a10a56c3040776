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
    assert!(!text.to_lowercase().contains("not judged"), "{text}");
}
