//! Faults inside a step of an unedited program, and what the world sees it leak.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use hogwash_scenarios as scenarios;
use invariants::Verdict;
use programs::{Alone, Hosting};
use scenarios::runner::{self, Options, RunReport};
use scenarios::scenario::Scenario;
use scenarios::{plan_file, planner};
use sim::history::{Event, Fact, Observer};
use sim::stack::Stack;
use std::sync::{Arc, Mutex};

/// What programs print, and `!` where a fault begins.
#[derive(Clone, Default)]
struct Said(Arc<Mutex<Vec<String>>>);

impl Observer for Said {
    fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Note { text } => self.0.lock().unwrap().push(text.clone()),
            Fact::FaultStart { .. } => self.0.lock().unwrap().push("!".to_owned()),
            _ => {}
        }
    }
}

fn stack() -> Arc<dyn Stack> {
    Arc::new(Hosting::new(Alone, Vec::new()))
}

fn read(duration: &str, scripts: &[(&str, &str)], rest: &str) -> Result<Scenario, String> {
    let node = |(role, script): &(&str, &str)| format!("nodes.{role}.run = '''python3 -c \"{script}\" '''\n");
    let nodes: String = scripts.iter().map(node).collect();
    let text = format!("name = \"steps\"\nduration = \"{duration}\"\ndrain = \"1s\"\n{nodes}{rest}");
    Scenario::parse(text.as_bytes(), "steps.toml", stack().as_ref()).map_err(|error| error.to_string())
}

/// Runs the scenario's plan, as it comes back from its file.
fn run(scenario: &Scenario) -> (RunReport, String) {
    let (stack, said) = (stack(), Said::default());
    let plan = planner::plan(scenario, stack.as_ref(), None, 0, &[]).unwrap();
    assert_eq!(
        plan_file::read(plan_file::write(&plan).as_bytes(), "plan.toml", stack.as_ref()).unwrap(),
        plan
    );
    let options = Options { observers: vec![Box::new(said.clone())], ..Options::default() };
    let report = runner::run(&plan, &stack, options).unwrap();
    let said = said.0.lock().unwrap().join(" ");
    (report, said)
}

fn fault(after: &str, kind: &str) -> String {
    format!(
        "[[fault]]\nafter = {{ {after} }}\nfor = \"500ms\"\ninject.{kind} = {{ nodes = [\"where it happened\"] }}\n"
    )
}

/// At its first start it replaces a file three times; at the next it says what the file has.
const SAVES: &str = "import os, time
if os.path.exists('state'): print('has', open('state').read())
else:
  for n in '123':
    with open('new', 'w') as f: f.write(n); f.flush(); os.fsync(f.fileno())
    print('synced', n); os.rename('new', 'state'); print('renamed', n); os.fsync(os.open('.', 0)); print('saved', n)
time.sleep(9)";

#[test]
fn a_fault_begins_before_or_after_a_system_call() {
    needs_programs!();
    let said = |after: &str, kind| run(&read("2s", &[("db", SAVES)], &fault(after, kind)).unwrap()).1;
    let first = "synced 1 renamed 1 saved 1";
    assert_eq!(said(r#"call = "fsync", nth = 3"#, "crash"), format!("{first} ! has 1"));
    assert_eq!(said(r#"call = "rename", nth = 2"#, "crash"), format!("{first} synced 2 ! has 1"));
    assert_eq!(
        said(r#"call = "rename", nth = 2, returned = true"#, "crash"),
        format!("{first} synced 2 ! has 2")
    );
    let between = r#"call = "fsync", following = { call = "rename" }, nth = 2"#;
    assert_eq!(said(between, "crash"), format!("{first} synced 2 renamed 2 ! has 2"));
    assert_eq!(said(between, "power-loss"), format!("{first} synced 2 renamed 2 ! has 1"));
}

#[test]
fn frequent_calls_stop_counting_as_rare() {
    needs_programs!();
    let rotates = "import os, time
if not os.path.exists('1.log'):
  for n in range(1, 101): os.close(os.open(f'{n}.log', os.O_CREAT))
  print('full'); os.unlink('2.log')
print('has', len([name for name in os.listdir('.') if name.endswith('.log')])); time.sleep(9)";
    let said = |nth: u32| {
        let after = format!(r#"call = "rare", returned = true, nth = {nth}"#);
        run(&read("2s", &[("db", rotates)], &fault(&after, "crash")).unwrap()).1
    };
    assert_eq!([3, 7, 8].map(said), ["! has 4", "! has 64", "full ! has 99"]);
}

#[test]
fn a_fault_begins_while_a_server_answers() {
    needs_programs!();
    let server = "import socket
s = socket.create_server(('', 80)); c = s.accept()[0]
while True: print('got', c.recv(9).decode()); c.sendall(b'ok')";
    let user = "import socket, time
time.sleep(0.5); c = socket.create_connection(('db-1', 80))
for n in b'1', b'2', b'3', b'4':
  c.sendall(n)
  if not c.recv(9): break
  print('ok')
time.sleep(9)";
    let scenario =
        read("2s", &[("db", server), ("user", user)], &fault(r#"call = "answer", nth = 3"#, "crash"));
    assert_eq!(run(&scenario.unwrap()).1, "got 1 ok got 2 ok got 3 !");
}

#[test]
fn a_wrong_trigger_is_explained() {
    let error = |after: &str| read("2s", &[("db", "")], &fault(after, "crash")).unwrap_err();
    assert!(error(r#"call = "fsnyc""#).contains("`fsync`"));
    assert!(error(r#"mark = "any""#).contains(r#"write `call = "any"`"#));
    assert!(error(r#"exit = "db", returned = true"#).contains("`returned` goes with `call`"));
    assert!(error(r#"call = "fsync", within = "1s""#).contains("`within` goes with `following`"));
    assert!(
        error(r#"call = "fsync", following = { fault-end = "none" }"#).contains("no fault is called `none`")
    );
    assert!(error(r#"call = "fsync", from = "3s""#).contains("after the end of the run"));
}

#[test]
fn what_piles_up_is_a_leak_and_a_pool_or_a_cache_is_none() {
    needs_programs!();
    let verdicts = |step: &str| {
        let script =
            format!("import os, socket, time\nkept = []\nfor n in range(999):\n  {step}; time.sleep(0.5)");
        let (report, said) = run(&read("3min", &[("app", &script)], "expect.growth = \"held\"").unwrap());
        assert_eq!(said, "");
        let verdict = |name| report.laws.iter().find(|law| law.law.name == name).unwrap().finding.verdict;
        [verdict("leaks"), verdict("growth")]
    };
    let (held, violated) = (Verdict::Held, Verdict::Violated);
    assert_eq!(verdicts("kept.append(socket.socket())"), [violated, held]);
    assert_eq!(verdicts("kept.append(os.open('/usr/bin/env', 0))"), [violated, held]);
    assert_eq!(verdicts("kept.append(bytearray(200000))"), [held, violated]);
    assert_eq!(verdicts("open(str(n), 'w').close()"), [held, violated]);
    assert_eq!(verdicts("kept.append(open(str(n), 'wb', 0))"), [Verdict::Undecided, violated]);
    assert_eq!(
        verdicts("f = open('log', 'ab'); f.write(bytes(50000)); f.close()"),
        [held, Verdict::Undecided]
    );
    assert_eq!(verdicts("kept = kept[-150:] + [socket.socket(), bytearray(200000)]"), [held, held]);
}

/// Keeps values in memory. Each twentieth request from the 40th on gets `MISHAP`.
const FLAKY: &str = "import http.server as h, os
class Handler(h.BaseHTTPRequestHandler):
  protocol_version = 'HTTP/1.1'; values = {}; count = 0
  def log_message(*_): pass
  def do_GET(self):
    sent = self.rfile.read(int(self.headers.get('content-length', 0))); Handler.count += 1
    if self.command == 'PUT': self.values[self.path] = sent
    status, body = 200 if self.path in self.values else 404, self.values.get(self.path, b'')
    if self.count >= 40 and self.count % 20 == 0: MISHAP
    self.send_response(status); self.send_header('content-length', len(body)); self.end_headers(); self.wfile.write(body)
  do_PUT = do_GET
h.ThreadingHTTPServer(('', 80), Handler).serve_forever()";

#[test]
fn a_request_that_is_sent_again_needs_a_fault() {
    needs_programs!();
    let broken = |mishap: &str, kind: &str, at: &str| {
        let workload = "nodes.app.ready = 80\nworkload = { client = 'http', port = 80, rate = '10/s' }";
        let fault = format!("[[fault]]\nat = '{at}'\nfor = '100ms'\ninject.{kind} = {{ role = 'app' }}");
        let rest = format!("{workload}\nexpect.economy = 'held'\n{fault}");
        let (report, _) = run(&read("10s", &[("app", &FLAKY.replace("MISHAP", mishap))], &rest).unwrap());
        report.broken().into_iter().map(|broken| broken.invariant).collect::<std::collections::BTreeSet<_>>()
    };
    let economy = ["economy".to_owned()].into();
    assert_eq!(broken("pass", "pause", "1s"), [].into());
    assert!(!broken("pass", "crash", "5s").contains("economy"));
    // Retries hide both, and all values can be read in the end.
    assert_eq!(broken("status = 503", "pause", "1s"), economy);
    assert_eq!(broken("self.close_connection = True; return", "pause", "1s"), economy);
}
