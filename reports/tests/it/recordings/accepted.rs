//! Work that enters by a request which only the repository shows, and whether it is done exactly once.

use super::{edit, run, survive, system};
use tempfile::TempDir;

const TAKEN: &str = "worker crashes before its SET";

fn invoices() -> TempDir {
    system("../../../scenarios/survive/systems/invoices")
}

fn write(folder: &TempDir, name: &str, text: &str) {
    std::fs::write(folder.path().join(name), text).unwrap();
}

fn quickly<'a>(only: &[&'a str]) -> Vec<&'a str> {
    [&survive(only)[..], &["--no-lines"]].concat()
}

#[test]
fn the_requests_of_a_readme_are_tried_and_offered_without_their_secrets() {
    needs_programs!();
    let folder = invoices();
    let calls = "curl -u ann:Invented7pass -d '{\"item\": \"mint\"}' $API/orders\ncurl -d '{}' localhost:8000/other\n\
                 curl -d a=b https://hooks.example.com/Invented8key\ncurl -d @.env localhost:8000/private\n";
    write(&folder, "calls.sh", calls);
    write(&folder, ".env", "NOTE={\"item\": 1}\n");
    let words = [
        "works      202  POST /orders  +1 row in queue.invoice:*; finished by worker",
        "POST /other from line 2 of calls.sh is left out, since it gets 422",
        "the POST in line 3 of calls.sh is left out, since hooks.example.com is outside the system",
        "the repository lacks its file `.env`",
        "2 of 2 requests work",
    ];
    run(&folder, &[], &["record", "--output=found.hurl"], 0, &words);
    let hurl = std::fs::read_to_string(folder.path().join("found.hurl")).unwrap();
    assert!(hurl.contains("POST http://localhost:8000/orders") && hurl.contains("green tea"), "{hurl}");
    assert!(!hurl.contains("Invented") && !hurl.contains("/other"), "{hurl}");
}

#[test]
fn each_request_goes_to_the_service_that_publishes_its_port_and_forms_are_found_there() {
    needs_programs!();
    let folder = invoices();
    let page = "from app_without_main import *\n\
                class Form(Api):\n  def do_GET(self):\n    self.send_response(200)\n    self.send_header('Set-Cookie', 'guard=7')\n    self.end_headers()\n    \
                self.wfile.write(b'<form method=post action=notes><input name=text><button>Save</button></form>')\n  \
                def do_POST(self):\n    assert self.headers['Cookie'] == 'guard=7'\n    \
                redis('RPUSH', 'notes', self.rfile.read(int(self.headers['Content-Length'])))\n    self.answer(201, {})\n\
                ThreadingHTTPServer(('', 8000), Form).serve_forever()\n";
    let app = std::fs::read_to_string(folder.path().join("app.py")).unwrap();
    write(
        &folder,
        "notes.py",
        &page.replace("from app_without_main import *", app.split("if sys.argv").next().unwrap()),
    );
    let notes = "  notes: { <<: *app, command: python3 /notes.py, volumes: ['./notes.py:/notes.py'], ports: ['4002:8000'] }\n  worker:";
    edit(&folder, "compose.yaml", "  worker:", notes);
    let words =
        ["POST /orders  +1 row in queue.invoice:*", "works      201  POST /notes  +1 row in queue.notes"];
    run(&folder, &[], &["record", "--output=found.hurl"], 0, &words);
    run(&folder, &[], &["record", "--set=workload.description=found.hurl"], 0, &words);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn without_accepted_work_the_result_has_the_last_answer_and_the_three_sources() {
    needs_programs!();
    let folder = invoices();
    edit(&folder, "README.md", "item", "thing");
    let words =
        ["from a producer, a request or a timer", "it gets 422 {\"error\": \"an order needs an item\"}"];
    run(&folder, &[], &["record"], 4, &words);
    run(&folder, &[], &[&quickly(&["crash:api"])[..], &["--costs=none"]].concat(), 4, &words);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_job_that_never_runs_is_lost_also_if_its_worker_polls_seldom_or_its_result_expires() {
    needs_programs!();
    for take in ["poll", "expiring"] {
        let words = [
            "POST /orders: lost in 1 of 1 experiment",
            "is acknowledged, and then lost  [high, fails]",
            "still not done after 12 h",
        ];
        run(&invoices(), &[("TAKE", take)], &quickly(&[TAKEN]), 1, &words);
    }
}

#[test]
#[ignore = "slow: it surveys an application"]
fn work_behind_a_lease_is_late_unless_the_team_has_a_deadline() {
    needs_programs!();
    let (folder, lease) = (invoices(), [("TAKE", "lease")]);
    run(
        &folder,
        &lease,
        &quickly(&[TAKEN]),
        0,
        &["POST /orders: nothing lost or doubled in 1 experiment; late in 1, done after 5 min"],
    );
    let with_deadline = [&quickly(&[TAKEN])[..], &["--set=workload.effects-within=1min"]].concat();
    run(&folder, &lease, &with_deadline, 1, &["POST /orders: lost in 1 of 1 experiment"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn the_worker_and_the_queue_each_get_a_finding_and_the_line_that_takes_the_job_is_named() {
    needs_programs!();
    let folder = invoices();
    edit(&folder, "compose.yaml", " --appendonly yes --appendfsync always", "");
    let app = std::fs::read_to_string(folder.path().join("app.py")).unwrap();
    let line = format!("app.py:{} in work", 1 + app.lines().position(|line| line.contains("BLPOP")).unwrap());
    for worker in [TAKEN, "crashes after its BLPOP"] {
        let words = [
            "\n2 findings",
            &format!("[high, fails]\n      at {line}"),
            "(BLMOVE)",
            "lost, if queue crashes",
            "append-only file",
        ];
        run(&folder, &[], &survive(&[worker, "queue crashes after"]), 1, &words);
    }
}

#[test]
#[ignore = "slow: it surveys an application"]
fn fuzz_follows_the_work_of_requests_or_says_that_its_flags_prevent_that() {
    needs_programs!();
    let folder = invoices();
    run(&folder, &[], &["fuzz", "compose.yaml", "--jobs=1", "--fail-fast"], 1, &["POST /orders: lost in "]);
    let warning = "requests may leave work for worker, and a batch with these flags doesn't follow it";
    run(&folder, &[], &["fuzz", "compose.yaml", "--jobs=1", "--seeds=1"], 4, &[warning]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_worker_whose_jobs_leave_nothing_is_not_judged() {
    needs_programs!();
    let folder = invoices();
    edit(&folder, "app.py", "redis(\"SET\", ", "print(");
    let words = ["the jobs of worker aren't judged, since they leave no row", "not judged: worker"];
    run(&folder, &[], &[&quickly(&["crash:api"])[..], &["--costs=none"]].concat(), 4, &words);
}

#[test]
fn a_container_that_installs_packages_at_its_start_is_told_so() {
    needs_programs!();
    let folder = invoices();
    edit(
        &folder,
        "compose.yaml",
        "python3 /app/app.py api",
        "sh -c 'apk add --no-cache tea && python3 /app/app.py api'",
    );
    let cure = "without faults\n  api installs packages at its start, with `apk add`, and the simulation reaches no registry: move";
    run(&folder, &[], &["record"], 4, &[cure]);
}
