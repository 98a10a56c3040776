//! Limits that a smoke test never reaches: of size, count and time.

use super::Project;

/// The wallets behind four limits, all of them generous.
const LIMITED: &str = r#"rm -r ./*; cp "$CONTACTS"/../wallets/*.* .
    echo '    environment: { BYTES: 9000000, SLOTS: 1000, REQUESTS: 900000, IDLE: 9000, COLOUR: red }' >>compose.yaml
    sed -i '$d' app.py
    cat >>app.py <<'END'

import itertools, os, threading, time
BYTES, SLOTS, REQUESTS, IDLE = (int(os.environ[name]) for name in ["BYTES", "SLOTS", "REQUESTS", "IDLE"])
slots, served, last = threading.Semaphore(SLOTS), itertools.count(), [time.time()]

class Limited(Handler):
    def do_POST(self):
        size, idle, last[0] = int(self.headers["content-length"]), time.time() - last[0], time.time()
        if size > BYTES or idle > IDLE or next(served) > REQUESTS or not slots.acquire(blocking=False):
            self.rfile.read(size)
            return self.answer(503, {})
        time.sleep(0.05)
        slots.release()
        super().do_POST()

ThreadingHTTPServer.request_queue_size = 1000
ThreadingHTTPServer(("", 8000), Limited).serve_forever()
END"#;

/// Lowers the limit `name` to `value`, beside a harmless change, and asks the `question`. Then raises it again.
#[track_caller]
fn is_found(name: &str, value: u32, question: &str, condition: &str) {
    let Some(project) = Project::new(LIMITED) else { return };
    let ask = format!("hogwash survive --from HEAD --jobs 1 --no-lines --only worse:{question}");
    let lower = format!("sed -i 's/{name}: [0-9]*/{name}: {value}/; s/red/green/' compose.yaml; {ask}");
    let named = format!("and is `{value}`; with that taken back");
    project.run(&lower, 1, &["Can it roll out? no", condition, &format!("{name} of web was"), &named]);
    let commit = "git -c user.name=a -c user.email=a@example.com commit -qam lower";
    project.run(&format!("{commit}; git checkout -q HEAD~ .; {ask}"), 0, &["not in 1 question"]);
}

#[test]
fn a_lower_limit_of_size_fails_and_a_higher_one_passes() {
    needs_programs!();
    is_found("BYTES", 50_000, "sizes", "a request has a body of 90 KB");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn fewer_slots_fail_in_a_crowd() {
    needs_programs!();
    is_found("SLOTS", 4, "crowd", "8 users keep coming");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_limit_of_requests_fails_once_it_is_reached() {
    needs_programs!();
    is_found("REQUESTS", 200, "endurance", "1200 requests come");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_shorter_idle_time_fails_after_a_pause() {
    needs_programs!();
    is_found("IDLE", 600, "idle", "no request has come for 11 min");
}

#[test]
fn a_stage_that_fails_names_the_setting_behind_it() {
    needs_programs!();
    let Some(project) = Project::new(LIMITED) else { return };
    let script = "sed -i 's/BYTES: [0-9]*/BYTES: 1/; s/red/green/' compose.yaml
        hogwash survive --from HEAD --jobs 1 --only change:rollout";
    let text = project.run(script, 1, &["BYTES of web was `9000000`, and is `1`; with that taken back"]);
    assert!(!text.contains("COLOUR of web was"), "{text}");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_wrong_secret_is_named_and_not_its_harmless_neighbour() {
    needs_programs!();
    let keyed = r#"echo '    env_file: web.env' >>compose.yaml; echo TOKEN=old-horse-7391 >web.env
        sed -i 's/if size > BYTES/if "old" not in os.environ["TOKEN"] or size > BYTES/' app.py"#;
    let Some(project) = Project::new(&format!("{LIMITED}\n{keyed}")) else { return };
    let script = "sed -i s/old/new/ web.env; sed -i s/red/green/ compose.yaml
        hogwash survive --from HEAD --jobs 1 --only change:rollout";
    project.run(script, 1, &["TOKEN of web differs; with that taken back"]);
    project.run("grep -r horse ../store", 1, &[]);
}

#[test]
fn a_server_may_begin_to_refuse_fields_that_it_does_not_know() {
    needs_programs!();
    let Some(project) = Project::new(LIMITED) else { return };
    let script = r#"sed -i 's/^        with connect() as db:$/        if "?" in self.path:\n            return self.answer(400, {})\n&/' app.py
        hogwash survive --from HEAD --jobs 1 --no-lines --only worse:sizes"#;
    project.run(script, 0, &["not in 1 question"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_shorter_grace_period_fails_a_slow_request() {
    needs_programs!();
    if ["postgres", "redis"].into_iter().any(crate::survive::is_missing) {
        return;
    }
    // The first operation gives up on its call after 2 s, so another must be stopped.
    let patient = r#"rm -r ./*; cp "$CONTACTS"/../pools/*.* .
        sed -i 's/^import os/&, signal; signal.signal(signal.SIGTERM, signal.SIG_IGN)/' app.py"#;
    let Some(project) = Project::new(patient) else { return };
    let script = r"sed -i 's/^    ports:/    stop_grace_period: 1s\n&/' compose.yaml
        hogwash survive --from HEAD --jobs 1 --no-lines --only worse:slow-stop:web";
    project.run(script, 1, &["web is stopped during a call that takes 3 s"]);
}
