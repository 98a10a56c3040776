//! An `accept` line holds for the difference that it was written for.

use super::Project;

const REHEARSE: &str =
    "hogwash survive --from HEAD --jobs 1 --set workload.regressions=off --set workload.rollout=downtime";
const COMMIT: &str = "git add -A; git -c user.name=a -c user.email=a@b commit -qm next";
/// Makes the list need a header, which the smoke test then sends.
const INTENDED: &str = r#"sed -i 's/^    def do_GET.*/&\n        if "x-team" not in self.headers:\n            return self.send_error(400)/' app.py
    sed -i 's/^GET .*/&\nx-team: shop/' requests.hurl"#;
const TYPO: &str = "sed -i 's/id, mail FROM/id, mial FROM/' app.py";

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_line_is_shown_in_its_own_change_and_spent_in_the_next() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let keep = "grep -o 'accept fails in .*' ../out | sort -u >rules";
    project.run(&format!("{INTENDED}; {REHEARSE} >../out || {keep}; cat rules"), 0, &["for GET /contacts @"]);
    let words = ["with what your rules file accepts", "Accepted: GET /contacts", "~ accepted: GET /contacts"];
    project.run(&format!("{REHEARSE} --rules rules"), 0, &words);
    let words = ["no. GET /contacts fails", "belongs to an earlier change"];
    project.run(&format!("{COMMIT}; {TYPO}; {REHEARSE} --rules rules --sarif ../sarif"), 1, &words);
    project.run("cat ../sarif", 0, &[r#""executionSuccessful": true"#]);
    project.run(&format!("cp rules ..; {REHEARSE} --rules ../rules"), 1, &words[..1]);
}

#[test]
#[ignore = "slow"]
fn a_released_line_keeps_accepting_but_hides_no_failure_of_the_smoke_test() {
    needs_programs!();
    let Some(project) = Project::new("sed -i 's/^GET .*/&\\nHTTP 200/' requests.hurl") else { return };
    let rules = r"printf 'accept %s in the change for GET /%s\n' any contacts fails gone >../rules";
    let words = ["no. Your smoke test of GET /contacts fails", "hides later differences too"];
    project.run(&format!("{rules}; {TYPO}; {REHEARSE} --rules ../rules"), 1, &words);
    let words = ["Can it roll out? yes", "GET /gone` accepts nothing in this change"];
    project.run(&format!("git checkout -q .; {INTENDED}; {REHEARSE} --rules ../rules"), 0, &words);
}
