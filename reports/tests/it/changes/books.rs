//! A change passes only if all of it is judged, or accepted.

use super::Project;

const REHEARSE: &str =
    "hogwash survive --from HEAD --jobs 1 --set workload.regressions=off --set workload.rollout=downtime";

/// Adds Redis, and a program beside the address book that sends it `$CALL` each second.
const ASIDE: &str = r#"sed -i '/^volumes:/d' compose.yaml; cat >>compose.yaml <<END
  db: { image: redis }
  aside: { command: [sh, -c, 'while sleep 1; do redis-cli -h db $CALL; done'], environment: [A=1], depends_on: [db] }
volumes: { data: {} }
END"#;

fn line_after<'a>(text: &'a str, words: &str) -> &'a str {
    text.split_once(words).unwrap().1.trim_start().lines().next().unwrap()
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_part_that_is_not_applied_passes_only_with_its_own_line() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let edit = "echo >>app.py; sed -i 's/    restart: always/&\\n    cap_drop: [ALL]/' compose.yaml";
    let text = project.run(&format!("{edit}; {REHEARSE}"), 4, &["Can it roll out? not judged", "cap_drop"]);
    let line = line_after(&text, "to accept that, add to the rules file:");
    let accepting = format!("echo '{line}' >../rules.txt; {REHEARSE} --rules ../rules.txt");
    project.run(&accepting, 0, &["with what your rules file accepts", "Accepted:"]);
    project.run(&format!("sed -i s/cap_drop/cap_add/ compose.yaml; {accepting}"), 4, &["cap_add"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_changed_program_without_any_request_passes_only_if_it_holds_no_work() {
    needs_programs!();
    if crate::survive::is_missing("redis") {
        return;
    }
    let script = format!("sed -i s/A=1/A=2/ compose.yaml; {REHEARSE}");
    let Some(exporter) = Project::new(&format!("CALL=ping; {ASIDE}")) else { return };
    exporter.run(&script, 0, &["Can it roll out? yes"]);
    let Some(worker) = Project::new(&format!("CALL='blpop jobs 5'; {ASIDE}")) else { return };
    let text = worker.run(&script, 4, &["Can it roll out? not judged", "not judged: aside: no request"]);
    let line = line_after(&text, "in hogwash.toml:");
    let accepting = format!("printf '[workload]\\n%s\\n' '{line}' >hogwash.toml; {REHEARSE}");
    worker.run(&accepting, 0, &["Can it roll out? yes"]);
}
