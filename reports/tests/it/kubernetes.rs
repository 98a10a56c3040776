//! Programs in the model of Kubernetes, with the manifests in `tests/files/kubernetes`.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests run programs of the machine")]

use serde_json::Value;
use std::path::Path;
use std::process::Command;

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/kubernetes");

/// The exit code and both outputs.
fn hogwash(folder: &Path, arguments: &[&str]) -> (Option<i32>, String) {
    // The system's Python starts faster than a version manager's.
    let path = format!("/usr/bin:{}", std::env::var("PATH").unwrap());
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    command.args(arguments).current_dir(folder).env("PATH", path).env("HOGWASH_ENGINE", "none");
    let output = command.output().unwrap();
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

/// The events of a run, one in each line.
struct Events(String);

impl Events {
    fn of_scenario(folder: &Path, scenario: &str) -> Self {
        let (_, said) = hogwash(folder, &["run", scenario]);
        Self(hogwash(folder, &["events", "latest"]).1 + &said)
    }

    /// The run of a manifest without users, with further `keys` of the control plane.
    fn of_manifest(name: &str, duration: &str, keys: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (code, said) =
            hogwash(folder.path(), &["import", &format!("{FILES}/{name}"), "--output", "made.toml"]);
        assert_eq!(code, Some(0), "{said}");
        let file = folder.path().join("made.toml");
        let text = std::fs::read_to_string(&file).unwrap();
        let text = text.split("[workload]").next().unwrap().replace("\"30s\"", &format!("\"{duration}\""));
        let text = text.replace("[nodes.control-plane]", &format!("[nodes.control-plane]\n{keys}"));
        std::fs::write(file, text).unwrap();
        Self::of_scenario(folder.path(), "made.toml")
    }

    /// The seconds of the events with these `words`, and what follows the words.
    fn with(&self, words: &str) -> Vec<(f64, &str)> {
        let seconds =
            |line: &str| Some(sim::duration_text::parse(line.split(' ').next()?).ok()? as f64 / 1e9);
        self.0.lines().filter_map(|line| Some((seconds(line)?, line.split_once(words)?.1))).collect()
    }

    #[track_caller]
    fn first(&self, words: &str) -> (f64, &str) {
        *self.with(words).first().unwrap_or_else(|| panic!("no `{words}` in {}", self.0))
    }

    /// Asserts the seconds between the first events with these words.
    #[track_caller]
    fn are_apart(&self, one: &str, other: &str, seconds: std::ops::Range<f64>) {
        let gap = self.first(other).0 - self.first(one).0;
        assert!(seconds.contains(&gap), "`{other}` comes {gap} s after `{one}`");
    }
}

#[test]
fn each_kind_of_workload_and_container_runs_as_in_kubernetes() {
    needs_programs!();
    let events = Events::of_manifest("parts.yaml", "90s", "actions = '20s roll-out web'");

    // A container waits for init containers and for a sidecar's startup probe, and shares `localhost` and volumes.
    events.are_apart("init ends", "sidecar listens", 3.0..3.5);
    events.are_apart("sidecar listens", "main reads prepared", 0.0..1.5);
    // The new pod is ready before the old one's hook (3 s) and handler (2 s) run. The sidecar's hook (4 s) runs meanwhile.
    let ready = events.with("main reads prepared")[1].0;
    assert!((5.0..5.5).contains(&(events.first("main ends").0 - ready)));
    events.are_apart("main ends", "sidecar ends", 0.0..0.3);

    // The first readiness probe doesn't wait for its period of 60 s, and the second pod waits for it.
    events.are_apart("peer-0 has", "role=peer ready=1", 0.5..2.3);
    events.are_apart("role=peer ready=1", "peer-1 has", 0.5..3.0);
    let peers = ["peer-0 has ", "peer-1 has "].map(|words| events.first(words).1);
    let is = |name: &str| events.first(&format!("={name} is ")).1;
    assert_eq!(is("peers"), peers.join(" "));
    assert_eq!([is("alias"), is("peer-1.peers.default.svc.cluster.local")], peers);
    assert_eq!([is("peer-2.peers"), is("peer")], ["unknown"; 2]);
    assert_eq!(events.first("payments says ").1, "HTTP/1.1 200");
    assert!(matches!(events.with("role=lookup host")[..], [(60.0..61.5, _)]));

    let mut hosts = Vec::from_iter(events.with("agent on host-").into_iter().map(|(_, host)| host));
    hosts.sort_unstable();
    assert_eq!(hosts, ["1", "2", "3", "4", "5", "6"]);

    // A sidecar doesn't keep a Job from completing.
    assert_eq!(["job succeeds", "helper ends"].map(|words| events.with(words).len()), [2, 2]);
    let [(first, _), (second, _), (third, _)] = events.with("job fails")[..] else { panic!("{}", events.0) };
    assert!((10.0..14.0).contains(&(second - first)) && (20.0..24.0).contains(&(third - second)));

    // Its start uses far more CPU than it requests.
    assert!(
        matches!(events.with("role=busy host")[..], [_, (15.0..32.0, _), (15.0..32.0, _)]),
        "{}",
        events.0
    );
}

#[test]
fn probes_follow_local_redirections_and_only_readiness_decides_while_a_container_stops() {
    needs_programs!();
    let events = Events::of_manifest("probes.yaml", "22s", "");
    let failed = "its liveness probe has failed 3 times in a row: status 500";
    events.are_apart("role=web ready=1", failed, 5.0..8.0);
    events.are_apart(failed, "signalled", 2.99..3.1);
    events.are_apart("signalled", "role=web ready=0", 0.0..1.3);
    events.are_apart(failed, "web-1 exit", 9.99..10.1);
}

#[test]
fn a_role_has_only_its_ready_nodes_and_a_restart_can_change_their_address() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let events = Events::of_scenario(folder.path(), &format!("{FILES}/address.toml"));
    events.are_apart("old is silent", "new answers", 0.0..0.1);
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn a_rollout_is_not_blamed_for_a_hook_that_cannot_run() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let hook = "{containers: [{name: api, lifecycle: {preStop: {exec: {command: [/only/in/image]}}}}]}";
    let patch = format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: api}}, spec: {{template: {{spec: {hook}}}}}}}"
    );
    std::fs::write(folder.path().join("hook.yaml"), patch).unwrap();
    let (code, said) =
        hogwash(folder.path(), &["survive", "kubernetes/ravelin", "-f", "hook.yaml", "--costs", "none"]);
    assert!(
        code != Some(1)
            && said.contains("not judged")
            && said.contains("the preStop hook of api needs its image"),
        "{said}"
    );
}

/// The survey of `shop.yaml` with one question.
fn shop(question: &str) -> (Option<i32>, String) {
    let (folder, file) = (tempfile::tempdir().unwrap(), format!("{FILES}/shop.yaml"));
    hogwash(folder.path(), &["survive", &file, "--only", question, "--costs", "none", "--back-after", "10s"])
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn a_poison_request_reaches_each_replica() {
    needs_programs!();
    let (code, said) = shop("poison");
    assert!(code == Some(1) && said.contains("One request takes every replica of api down"), "{said}");
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn a_rotated_password_of_a_store_is_judged_by_the_application_alone() {
    needs_programs!();
    if Command::new("redis-server").arg("--version").output().is_err() {
        return crate::skip::skip("`redis-server` isn't installed");
    }
    let (code, said) = shop("rotated-secret:redis:secret/redis");
    let words = ["Pods keep the old secret/redis", "  survived with a rollout of all users of secret/redis"];
    assert!(code == Some(1) && words.iter().all(|words| said.contains(words)), "{said}");
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn users_of_a_description_send_poison_to_pods_that_ended_at_their_first_starts() {
    needs_programs!();
    let (folder, file) = (tempfile::tempdir().unwrap(), format!("{FILES}/described.yaml"));
    let (code, said) = hogwash(folder.path(), &["survive", &file, "--only", "poison", "--costs", "none"]);
    let words = ["One request takes every replica of api down", r#"`POST /boxes {"size":0}` gets no answer"#];
    assert!(code == Some(1) && words.iter().all(|words| said.contains(words)), "{said}");
}

/// The JSON lines of `command` with `imageless.yaml`, and its exit code.
fn imageless(folder: &Path, command: &str, arguments: &[&str]) -> (Option<i32>, Vec<Value>) {
    let file = format!("{FILES}/imageless.yaml");
    let (code, said) = hogwash(folder, &[&[command, &file, "--message-format", "json"], arguments].concat());
    let lines = Vec::from_iter(said.lines().filter_map(|line| serde_json::from_str(line).ok()));
    assert!(!lines.is_empty(), "{said}");
    (code, lines)
}

fn of_type<'a>(lines: &'a [Value], kind: &'a str) -> impl Iterator<Item = &'a Value> {
    lines.iter().filter(move |line| line["type"] == kind)
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn stand_ins_show_what_manifests_break_and_survive_nothing() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let only =
        ["host-lost:web", "bad-image:web", "drain:jobs", "rollout:search", "poison"].map(|id| ["--only", id]);
    let (code, lines) = imageless(folder.path(), "survive", only.as_flattened());
    let findings = Vec::from_iter(of_type(&lines, "finding").map(|finding| finding["id"].as_str().unwrap()));
    assert_eq!((code, findings), (Some(1), vec!["bad-image:web", "one-replica:web", "blocked:jobs"]));
    let warning = lines.last().unwrap()["warnings"][0].as_str().unwrap();
    assert!(
        warning.starts_with("a stand-in replaces jobs") && warning.contains("only-in-its-image"),
        "{warning}"
    );

    let tried = of_type(&lines, "finding").flat_map(|finding| finding["safeguards"].as_array().unwrap());
    let patches = Vec::from_iter(tried.filter_map(|tried| tried["patch"].as_str()));
    std::fs::write(folder.path().join("cures.yaml"), patches.join("---\n")).unwrap();
    let (code, lines) =
        imageless(folder.path(), "survive", &[only.as_flattened(), &["-f", "cures.yaml"]].concat());
    assert_eq!(code, Some(4));
    for answer in of_type(&lines, "answer") {
        assert_eq!(answer["outcome"], "not-tested", "{answer}");
        assert_eq!(answer["has-stand-ins"] == true, answer["id"] != "poison", "{answer}");
    }
}

#[test]
fn no_stand_in_hides_that_a_program_in_the_manifests_is_broken() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let text = std::fs::read_to_string(format!("{FILES}/described.yaml")).unwrap();
    std::fs::write(folder.path().join("k8s.yaml"), text.replace("import os, socket", "import nothing"))
        .unwrap();
    let (code, said) = hogwash(folder.path(), &["survive", "k8s.yaml"]);
    assert!(
        code == Some(4) && said.contains("No module named 'nothing'") && !said.contains("stand-in"),
        "{said}"
    );
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn an_init_container_of_a_running_application_is_replaced_only_for_what_this_host_lacks() {
    needs_programs!();
    let with_init = |script: &str| {
        let (folder, file) = (tempfile::tempdir().unwrap(), format!("{FILES}/shop.yaml"));
        let pod =
            format!("{{initContainers: [{{name: wait, image: busybox, command: [sh, -c, '{script}']}}]}}");
        let patch = format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: api}}, spec: {{template: {{spec: {pod}}}}}}}"
        );
        std::fs::write(folder.path().join("init.yaml"), patch).unwrap();
        hogwash(
            folder.path(),
            &["survive", &file, "-f", "init.yaml", "--time-limit", "1ms", "--costs", "none"],
        )
    };
    if Command::new("redis-server").arg("--version").output().is_err() {
        return crate::skip::skip("`redis-server` isn't installed");
    }
    let (code, said) = with_init("until test -e /never; do sleep 60; done");
    assert!(code == Some(4) && said.contains("api-wait doesn't work: its pods don't get ready"), "{said}");
    let (_, said) = with_init("until only-in-busybox redis; do sleep 60; done");
    assert!(
        said.contains("a stand-in replaces api-wait") && said.contains("requests depend on api"),
        "{said}"
    );
}

#[test]
fn a_real_proxy_earns_no_green_for_an_application_that_is_a_stand_in() {
    needs_programs!();
    if !Path::new("/usr/sbin/nginx").exists() {
        return crate::skip::skip("`nginx` isn't installed");
    }
    let folder = tempfile::tempdir().unwrap();
    let patch = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {template: {spec: {initContainers: null, \
        containers: [{name: app, image: nginx}]}}}}\n---\n\
        {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 80, targetPort: 80}]}}";
    std::fs::write(folder.path().join("nginx.yaml"), patch).unwrap();
    let arguments =
        ["-f", "nginx.yaml", "--without", "jobs", "--only", "cluster-restart", "--back-after", "5min"];
    let (code, lines) = imageless(folder.path(), "survive", &arguments);
    let end = lines.last().unwrap();
    assert!(
        code == Some(4) && end["survived"] == 0 && end["stand-ins"] == serde_json::json!(["search"]),
        "{end}"
    );
}

/// The minutes a year that the event `name` costs in the `answer` of a review.
fn minutes(answer: &Value, name: &str) -> f64 {
    let mut causes = answer["contributors"].as_array().unwrap().iter();
    causes.find(|cause| cause["name"] == name).map_or(0.0, |cause| cause["per-year"].as_f64().unwrap() * 60.0)
}

/// `[[event]]` tables that leave these kinds out.
fn never(kinds: &str) -> String {
    kinds
        .split(' ')
        .map(|kind| format!("[[event]]\nname = '{kind}'\nper-year-each = 0\nsource = 'a test'\n"))
        .collect()
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn a_review_of_manifests_ranks_cures_on_its_page() {
    let folder = tempfile::tempdir().unwrap();
    let ours = "[[event]]\nname = 'bad-image'\nper-year-each = 4\ndown-hours = 2\nsource = '<b>our pager'\n";
    std::fs::write(folder.path().join("ours.toml"), never("rollout cluster-restart zone-lost") + ours)
        .unwrap();
    let arguments =
        ["--frequencies", "ours.toml", "--seeds", "2", "--without", "jobs", "--without", "search"];
    let (code, lines) = imageless(folder.path(), "review", &arguments);
    let [answer] = &lines[..] else { panic!("{lines:?}") };
    assert_eq!(code, Some(0));
    // Each bad image takes all requests down for its two hours.
    assert!(
        (475.0..485.0).contains(&minutes(answer, "a workload gets an image that never answers")),
        "{answer}"
    );
    // The one pod's host is lost 0.556 times a year, and the pod is replaced after 340 to 360 s.
    assert!((3.1..3.5).contains(&minutes(answer, "a host is lost")), "{answer}");
    assert_eq!(answer["claims"][0]["formula"]["figure"]["reason"], "one replica has no P^N");

    let page = std::fs::read_to_string(folder.path().join(answer["page"].as_str().unwrap())).unwrap();
    let parts = [
        "web has one replica, so there is no P^N",
        "requests to web: 99.9",
        "no store is on the way",
        "assumed perfect",
        "events with the frequency 0: zone-lost",
        &format!("by hogwash {}", env!("CARGO_PKG_VERSION")),
        answer["stamp"]["inputs"].as_str().unwrap(),
        "hogwash replay ",
        "Patch: a readiness probe for web",
        "tcpSocket: {port: 3000}",
        "default; Dean 2008",
        "yours; &lt;b&gt;our pager",
    ];
    let places = parts.map(|part| page.find(part).unwrap_or_else(|| panic!("no `{part}` in {page}")));
    assert!(places.is_sorted(), "{places:?} in {page}");
}

/// The exit code of the review of `way.yaml` with these `inputs`, and its answers.
fn way(inputs: &str) -> (Option<i32>, Vec<Value>) {
    let (folder, file) = (tempfile::tempdir().unwrap(), format!("{FILES}/way.yaml"));
    let rare = never("cluster-restart drain rollout store-rollout bad-image bad-store-image");
    std::fs::write(folder.path().join("ours.toml"), format!("{inputs}\n{rare}")).unwrap();
    let arguments = ["review", &file, "--inputs", "ours.toml", "--seeds", "2", "--message-format", "json"];
    let (code, said) = hogwash(folder.path(), &arguments);
    let lines = Vec::from_iter(said.lines().filter_map(|line| serde_json::from_str(line).ok()));
    assert!(!lines.is_empty(), "{said}");
    (code, of_type(&lines, "review-finished").cloned().collect())
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn each_entrance_counts_all_that_its_requests_need() {
    let (code, answers) = way("[[claim]]\nname = 'ours'\nmeasure = 'downtime'\ntarget = 1e-7\nrole = 'api'");
    let [api, site] = &answers[..] else { panic!("{answers:?}") };
    assert_eq!((code, &api["claims"][0]["correlated"]["verdict"]), (Some(1), &"missed".into()), "{api}");
    // The ledger is away with its host for an hour 0.556 times a year, and with its zone for 6 h 0.1 times.
    assert!((33.0..35.0).contains(&minutes(api, "a host is lost")), "{api}");
    for answer in [api, site] {
        assert!((35.5..36.5).contains(&minutes(answer, "a zone is lost")), "{answer}");
        assert_eq!(answer["mitigations"].to_string().find("over zones"), None, "{answer}");
    }
    assert!(minutes(site, "a host is lost") < 1.0, "{site}");
    let caveats = [api, site].map(|answer| answer["caveats"].to_string());
    assert!(caveats[0].contains("MAIL_URL") && caveats[1].contains("on the way: api, ledger"), "{caveats:?}");
    let interval = &api["down-hours"]["interval"];
    assert!(interval["high"].as_f64().unwrap() > 2.0 * 69.0 / 60.0, "guessed rates widen it: {interval}");
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn a_stand_in_loses_its_data_unless_it_has_a_claim_or_is_a_cache() {
    let (folder, manifests) =
        (tempfile::tempdir().unwrap(), std::fs::read_to_string(format!("{FILES}/way.yaml")).unwrap());
    let others = never("host-lost zone-lost cluster-restart drain rollout bad-image bad-store-image");
    std::fs::write(folder.path().join("ours.toml"), format!("entrances = ['api']\n{others}")).unwrap();
    let losses = |from: &str, to: &str| {
        std::fs::write(folder.path().join("k8s.yaml"), manifests.replace(from, to)).unwrap();
        let review =
            ["review", "k8s.yaml", "--inputs", "ours.toml", "--seeds", "1", "--message-format", "json"];
        let (_, said) = hogwash(folder.path(), &review);
        let answer: Value =
            serde_json::from_str(said.lines().next().unwrap()).unwrap_or_else(|_| panic!("{said}"));
        let mut causes = answer["contributors"].as_array().unwrap().iter();
        causes.find(|cause| cause["measure"] == "loss").map(|cause| cause["per-year"].as_f64().unwrap())
    };
    // Each of the four rollouts of a store empties it.
    assert_eq!(losses("", ""), Some(4.0));
    assert_eq!(
        losses("{name: api}\n", "{name: api, annotations: {hogwash/workload.caches: ledger}}\n"),
        None
    );
    let claimed = "invalid/ledger, volumeMounts: [{name: v, mountPath: /v}]}]}\n      volumeClaimTemplates: [{metadata: {name: v}}]";
    assert_eq!(losses("invalid/ledger}]}", claimed), None);
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn a_review_whose_runs_reach_their_limit_is_an_error_and_no_missed_claim() {
    needs_programs!();
    if Command::new("redis-server").arg("--version").output().is_err() {
        return crate::skip::skip("`redis-server` isn't installed");
    }
    let folder = tempfile::tempdir().unwrap();
    let review = "name = 'spin'\nwhy = 'It never waits.'\nhorizon = '365d'\nseeds = 1\n\
        run = { at = '4s', fault = '8s', after = '4s', drain = '5s' }\n\
        [topology]\nnodes.web.run = ['sh', '-c', '[ -e started ] && while :; do :; done; touch started; exec redis-server']\n\
        workload = { client = 'redis', rate = '4/s' }\n\
        [[claim]]\nname = 'ours'\nmeasure = 'downtime'\nrole = 'web'\nfailures = 1\ntarget = 1e-5\n\
        [[initiating-event]]\nname = 'crash'\nper-year = 1\ndown-hours-mean = 1\nsource = 'a test'\ninject.crash = { role = 'web' }\n";
    std::fs::write(folder.path().join("spin.toml"), review).unwrap();
    let (code, said) = hogwash(folder.path(), &["review", "spin.toml", "--cpu-limit", "1s"]);
    assert!(code == Some(4) && said.contains("--cpu-limit"), "{code:?}: {said}");
}

#[test]
fn a_short_outage_costs_its_own_time_and_a_dependency_counts_as_stated() {
    let inputs = "entrances = ['api']\n\
        [[event]]\nname = 'host-lost'\nper-year-each = 10\ndown-hours = 0.02\nsource = 'reboots'\n\
        [[dependency]]\nname = 'MAIL_URL'\navailability = '99.99 %'\ndown-hours-mean = 1\nsource = 'its contract'\n";
    let (_, answers) = way(&(inputs.to_owned() + &never("zone-lost")));
    let [api] = &answers[..] else { panic!("{answers:?}") };
    // The ledger's host costs 72 s and a start, and each other one of `api` a third of 50 s.
    assert!((13.0..26.0).contains(&minutes(api, "a host is lost")), "{api}");
    assert!(
        (minutes(api, "MAIL_URL") - 52.6).abs() < 0.1 && !api["caveats"].to_string().contains("MAIL_URL"),
        "{api}"
    );
}

#[test]
#[ignore = "slow: it simulates a cluster"]
fn a_compose_file_is_reviewed_with_its_programs_on_one_host() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let compose =
        "services:\n  web: {image: python, command: python3 -m http.server 8000, ports: ['8000:8000']}\n";
    std::fs::write(folder.path().join("compose.yaml"), compose).unwrap();
    std::fs::write(folder.path().join("ours.toml"), never("rollout")).unwrap();
    let arguments =
        ["review", "compose.yaml", "--inputs", "ours.toml", "--seeds", "1", "--message-format", "json"];
    let (code, said) = hogwash(folder.path(), &arguments);
    let answer: Value =
        serde_json::from_str(said.lines().next().unwrap()).unwrap_or_else(|_| panic!("{said}"));
    assert_eq!(code, Some(0), "{said}");
    // Without a restart policy, each of two crashes a year lasts for half an hour.
    for (event, expected) in
        [("a host is lost", 33.4), ("a zone is lost", 36.0), ("a container crashes", 60.0)]
    {
        assert!((minutes(&answer, event) - expected).abs() < 1.0, "{event}: {answer}");
    }
    assert_eq!(answer["mitigations"][0]["patch"], "services:\n  web: {restart: always}\n");
}
