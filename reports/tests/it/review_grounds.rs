//! What the review of a deployed system rests on: its dependencies, and a team's logs and surveys.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests run programs of the machine")]

use serde_json::{Value, json};
use std::process::Command;

const KINDS: &str = "host-lost zone-lost cluster-restart drain rollout store-rollout bad-image bad-store-image \
    bad-setting bad-configmap poison";
/// An event that takes no runs.
const POISON: &str = "[[event]]\nname = 'poison'\nper-year-each = 1\ndown-hours = 1\nsource = 'a test'\n";
const ZONES: &str = "[[event]]\nname = 'zone-lost'\nper-year-each = 0.1\nsource = 'a test'\n";

/// A workload and its Service. `web` and `admin` are exposed, and what is called `db` is a StatefulSet.
fn workload(name: &str, replicas: u32, image: &str, arguments: &str) -> String {
    let kind = if name.ends_with("db") { "StatefulSet" } else { "Deployment" };
    let (access, port) =
        if ["web", "admin"].contains(&name) { ("NodePort", 80) } else { ("ClusterIP", 6379) };
    format!(
        "---\n{{apiVersion: apps/v1, kind: {kind}, metadata: {{name: {name}}}, spec: {{replicas: {replicas}, selector: {{matchLabels: {{app: {name}}}}}, \
         template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: {name}, image: example.invalid/{image}, args: [{arguments}], \
         readinessProbe: {{tcpSocket: {{port: {port}}}}}}}]}}}}}}}}\n\
         ---\n{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{type: {access}, selector: {{app: {name}}}, ports: [{{port: {port}}}]}}}}\n"
    )
}

struct Folder(tempfile::TempDir);

impl Folder {
    fn new(manifests: &[String]) -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        folder.write("k8s.yaml", &manifests.concat());
        folder
    }

    /// `web` needs `db`, and `admin` nothing.
    fn of_two_entrances() -> Self {
        Self::new(&[
            workload("web", 2, "web", "'db:6379'"),
            workload("admin", 1, "admin", ""),
            workload("db", 1, "db", ""),
        ])
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).unwrap();
    }

    fn read(&self, path: &Value) -> String {
        std::fs::read_to_string(self.0.path().join(path.as_str().unwrap())).unwrap()
    }

    /// Both outputs of a review that ends with this `code`. Only the events in `inputs` happen.
    #[track_caller]
    fn review(&self, inputs: &str, flags: &str, code: i32) -> [String; 2] {
        let never = KINDS.split_whitespace().filter(|kind| !inputs.contains(&format!("name = '{kind}'")));
        let never =
            never.map(|kind| format!("[[event]]\nname = '{kind}'\nper-year-each = 0\nsource = 'a test'\n"));
        self.write("ours.toml", &format!("{inputs}\n{}", String::from_iter(never)));
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(format!("review k8s.yaml --inputs ours.toml --seeds 1 {flags}").split_whitespace());
        let output = command.current_dir(&self.0).env("HOGWASH_ENGINE", "none").output().unwrap();
        let texts = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        assert_eq!(output.status.code(), Some(code), "{texts:?}");
        texts
    }

    #[track_caller]
    fn answer(&self, entrance: &str, inputs: &str, flags: &str) -> Value {
        let [lines, _] = self.review(inputs, &format!("{flags} --message-format json"), 0);
        let mut answers = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        answers.find(|answer| answer["way"][0]["roles"][0] == entrance).unwrap()
    }
}

fn needs(answer: &Value) -> String {
    let all = answer["software"]["grounds"]["needs"].as_array().unwrap().iter();
    Vec::from_iter(all.map(|one| format!("{} {} {}", one["name"], one["replicas"], one["certainty"])))
        .join(", ")
        .replace('"', "")
}

#[track_caller]
fn near(found: &Value, expected: f64) {
    assert!(
        found.as_f64().is_some_and(|found| (found - expected).abs() <= 0.06 * expected),
        "{found}, not {expected}"
    );
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in {text}"));
}

#[test]
fn srv_names_pods_proxies_and_caches_are_read_and_can_be_passed_back() {
    let of_pod = |number: u32| {
        format!(
            "---\n{{apiVersion: v1, kind: Service, metadata: {{name: pod-{number}}}, spec: {{ports: [{{port: 6379}}], \
             selector: {{app: hot-db, statefulset.kubernetes.io/pod-name: hot-db-{number}}}}}}}\n"
        )
    };
    let folder = Folder::new(&[
        workload("web", 2, "web", "'dnssrv+_redis._tcp.pool.default', 'db-0.db:6379'"),
        workload("pool", 2, "pool", "'pod-0:6379', 'pod-1:6379'"),
        workload("hot-db", 2, "redis", "--save, ''"),
        workload("db", 2, "db", ""),
        of_pod(0),
        of_pod(1),
    ]);
    let first = folder.answer("web", POISON, "");
    assert_eq!(needs(&first), "web 2 stated, db 1 stated, pool 2 stated, hot-db 2 guessed");
    has(&first["caveats"].to_string(), &["the last pod or host that has it: db\""]);
    has(
        &folder.read(&first["page"]),
        &["The dependencies of requests to web", "the command names pool.default"],
    );
    let stated = folder.answer("web", &(folder.read(&first["software"]["grounds"]["file"]) + POISON), "");
    assert_eq!(needs(&stated), needs(&first).replace("guessed", "stated"));
}

#[test]
fn each_member_of_a_gossip_ring_is_a_guess_of_its_own() {
    let member = |name| workload(name, 1, name, "'ring:7946'").replace("{labels: {", "{labels: {ring: a, ");
    let ring = "---\n{apiVersion: v1, kind: Service, metadata: {name: ring}, \
        spec: {clusterIP: None, selector: {ring: a}, ports: [{port: 7946}]}}\n";
    let folder = Folder::new(&[member("web"), member("reader"), member("writer"), ring.to_owned()]);
    assert_eq!(needs(&folder.answer("web", POISON, "")), "web 1 stated, reader 1 guessed, writer 1 guessed");
}

#[test]
fn stores_are_no_entrances_and_a_read_replica_is_not_counted() {
    let folder = Folder::new(&[
        workload("shop", 1, "shop", "'db:6379', 'db-0.db:6379'"),
        workload("db", 1, "redis", ""),
        workload("copy-db", 2, "redis", "'db:6379'"),
        workload("other-db", 1, "redis", ""),
    ]);
    assert_eq!(
        needs(&folder.answer("shop", POISON, "")),
        "shop 1 guessed, db 1 stated, other-db 1 guessed, copy-db null guessed"
    );
    let claim = format!("{POISON}[[claim]]\nname = 'ours'\nrole = 'copy-db'\navailability = '90 %'");
    has(&needs(&folder.answer("copy-db", &claim, "")), &["copy-db 2 stated, db 1 stated"]);
}

#[test]
fn an_entrance_that_cannot_run_is_still_the_one_under_review() {
    let rights = "---\n{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: shop}, \
        roleRef: {kind: ClusterRole, name: view}, subjects: [{kind: ServiceAccount, name: shop}]}\n";
    let shop = workload("shop", 1, "shop", "'db:6379'")
        .replace("{containers", "{serviceAccountName: shop, containers");
    let folder = Folder::new(&[shop, workload("db", 1, "redis", ""), rights.to_owned()]);
    assert_eq!(needs(&folder.answer("shop", POISON, "")), "shop 1 guessed, db 1 stated");
}

#[test]
fn a_guessed_entrance_may_be_only_a_console() {
    let folder =
        Folder::new(&[workload("console", 1, "console", "'api:6379'"), workload("api", 1, "api", "")]);
    let inputs = POISON.to_owned() + &POISON.replace("each = 1", "each = 5\nof = 'console'");
    has(&folder.review(&inputs, "", 0)[0], &["Do users go straight to api? If so: 60 min a year. If not: 5"]);
}

#[test]
fn the_pods_of_an_unknown_store_may_be_shards_and_a_named_one_only_a_seed() {
    let store = workload("db", 2, "db", "")
        .replace("{replicas", "{volumeClaimTemplates: [{metadata: {name: data}}], replicas");
    let store = store.replace("args:", "volumeMounts: [{name: data, mountPath: /data}], args:");
    let folder = Folder::new(&[workload("web", 2, "web", "'db:6379'"), store.clone()]);
    has(
        &folder.review(ZONES, "", 0)[0],
        &["rests on a guess", "all pods of db, as with shards? If so: 72 min"],
    );
    let file = folder.read(&folder.answer("web", ZONES, "")["software"]["grounds"]["file"]);
    let answered = folder.answer("web", &(file.replace("= 1", "= 'all'") + ZONES), "");
    near(&answered["down-hours"]["value"], 1.2);
    assert!(answered["software"]["grounds"]["doubt"].is_null());
    let folder = Folder::new(&[workload("web", 2, "web", "'db-0.db:6379'"), store]);
    has(&folder.review(ZONES, "", 0)[0], &["use other pods of db", "If not: 36 min"]);
}

#[test]
fn a_shared_headless_service_hides_no_workload_and_no_proxy_names_none() {
    let manifests = [
        workload("web", 1, "web", "'db-0.pods:6379'").replace("args:", "env: [{name: NO_PROXY, value: 'shard-db-0.pods:1'}], args:"),
        workload("db", 1, "db", ""),
        workload("shard-db", 1, "db", "").split_inclusive('\n').take(2).collect(),
        "---\n{apiVersion: v1, kind: Service, metadata: {name: pods}, spec: {clusterIP: None, selector: {of: a}}}\n".to_owned(),
    ];
    let folder = Folder::new(&manifests.map(|text| text.replace("{labels: {", "{labels: {of: a, ")));
    assert_eq!(needs(&folder.answer("web", POISON, "")), "web 1 stated, db 1 stated, shard-db 1 guessed");
}

#[test]
fn shards_share_the_runs_of_all_entrances_and_a_missed_claim_can_end_the_review() {
    let folder = Folder::of_two_entrances();
    let inputs = format!("{ZONES}[[claim]]\nname = 'ours'\navailability = '99.99999 %'\nkept-in = '99.99 %'");
    let [text, _] = folder.review(&inputs, "--fail-fast --store fast", 1);
    assert_eq!(text.matches("Accept with: ").count(), 1, "{text}");
    for part in 1..=2 {
        folder.review(&inputs, &format!("--shard {part}/2 --store {part}"), 0);
    }
    let mut merge = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    let merged = merge
        .args(["merge", "1", "2"])
        .current_dir(&folder.0)
        .env("HOGWASH_ENGINE", "none")
        .output()
        .unwrap();
    let [text, errors] = [merged.stdout, merged.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert_eq!((merged.status.code(), text.matches("Accept with: ").count()), (Some(1), 2), "{text}{errors}");
    let first = errors.split_once("trying events …\n").unwrap().1.lines().next().unwrap();
    let (runs, done) = first.split_once(" runs, ").unwrap();
    assert_eq!(done, format!("{runs} of them done before"));
}

#[test]
fn a_guess_that_matters_gets_both_figures_and_no_tick() {
    let folder = Folder::of_two_entrances();
    let of_db = POISON.replace("each = 1", "each = 20\nof = 'db'");
    let inputs = format!("entrances = ['admin']\n{POISON}{of_db}");
    let [text, _] = folder.review(&inputs, "", 0);
    has(
        &text,
        &[
            "but it rests on a guess",
            "Do requests to admin need db? If so: 21 h",
            "If not: 60 min",
            "is down 60 min a year, which meets the default target of 99.9 %",
            "next: `cp target/hogwash/reviews/k8s.needs.toml needs.toml`",
        ],
    );
    assert!(text.lines().count() <= 24 && !text.contains(" *"), "{text}");
    assert!(!folder.read(&folder.answer("admin", &inputs, "")["page"]).contains("✓\u{a0}met"));
    let answered = folder.answer("admin", &format!("needs.admin = []\n{inputs}"), "");
    has(&folder.read(&answered["page"]), &["✓\u{a0}met"]);
}

#[test]
fn each_workload_off_the_way_is_a_question_ranked_by_its_cost() {
    let without_service = |name| workload(name, 1, name, "").split_inclusive('\n').take(2).collect();
    let folder = Folder::new(&[
        workload("web", 2, "web", ""),
        without_service("cheap"),
        without_service("coordinator"),
    ]);
    let inputs = POISON.to_owned() + &POISON.replace("each = 1", "each = 20\nof = 'coordinator'");
    let [text, errors] = folder.review(&inputs, "", 0);
    has(
        &text,
        &["rests on a guess", "Do requests to web need coordinator? If so: 21 h a year. If not: 60 min"],
    );
    let place = |part| text.find(part).unwrap_or_else(|| panic!("no `{part}` in {text}"));
    assert!(
        place("coordinator: would add up to 20 h a year") < place("cheap: would add up to 60 min a year")
    );
    has(&errors, &["cheap", "coordinator", "as through a registry"]);
    let answered = folder.answer("web", &format!("needs.web = ['coordinator']\n{inputs}"), "");
    near(&answered["down-hours"]["value"], 21.0);
    assert_eq!(answered["software"]["grounds"]["uncounted"], json!([]));
}

#[test]
fn an_emptied_store_is_down_until_its_restore_and_gets_advice_in_each_form() {
    let replicas = |kind: &str, count| {
        let store =
            workload("store", count, "mysql", "").replace("kind: Deployment", &format!("kind: {kind}"));
        let store = match kind {
            "ReplicationController" => {
                store.replace("apps/v1", "v1").replacen("{matchLabels: {app: store}}", "{app: store}", 1)
            }
            _ => store,
        };
        Folder::new(&[workload("web", 1, "web", "'store:6379'"), store])
    };
    let drains = "[[event]]\nname = 'drain'\nper-year-each = 3\nsource = 'a test'\n";
    let folder = replicas("ReplicationController", 1);
    let [text, _] = folder.review(drains, "", 0);
    has(&text, &["counts as down for 30 min (a guess", "The first fix: a volume claim for store"]);
    let answer = folder.answer("web", &format!("restore = '2h'\n{drains}"), "");
    near(&answer["down-hours"]["value"], 6.0);
    near(&answer["software"]["advice"][0]["hours"]["value"], 6.0);
    has(&answer["way"][1]["why"].to_string(), &["stated: "]);
    let recreated = replicas("Deployment", 2);
    recreated.write(
        "k8s.yaml",
        &recreated.read(&json!("k8s.yaml")).replace("replicas: 2", "replicas: 2, strategy: {type: Recreate}"),
    );
    has(
        &recreated.review(&drains.replace("drain", "store-rollout"), "", 0)[0],
        &["Run store as a StatefulSet with a volume claim"],
    );
}

#[test]
fn logged_outages_count_in_full_once_and_for_their_own_workload() {
    let folder = Folder::of_two_entrances();
    let row = |name: &str, month: u32, cause: &str| {
        format!("{name},2025-{month:02}-10 14:00,2025-{month:02}-10 15:00,{cause}\r\n")
    };
    let rows = (1..=6).map(|month| row("Shop", month, "Bad deploy"));
    let others = [row("db", 6, "Full disk"), row("db", 7, "Full disk"), row("admim", 8, "poison")];
    folder.write(
        "pager.csv",
        &format!("\u{feff}component,start,end,cause\r\n{}", String::from_iter(rows.chain(others))),
    );
    let inputs = "needs.admin = []\ncauses.'Bad deploy' = 'bad-release'\ncomponents.Shop = 'web'\n\
        [[incidents]]\nfile = 'pager.csv'\nwatched-from = '2025-01-01'\nwatched-until = '2026-01-01'\n"
        .to_owned()
        + POISON;
    let [web, admin] = ["web", "admin"].map(|entrance| folder.answer(entrance, &inputs, ""));
    near(&web["contributors"][0]["per-year"], 6.0);
    near(&web["down-hours"]["value"], 8.0);
    near(&web["claims"][0]["production"]["figure"]["value"], 7.0 / 8_760.0);
    near(&admin["down-hours"]["value"], 1.0);
    has(&admin["software"]["unsimulated"].to_string(), &["the outages of web"]);
    has(&web["software"]["advice"][0].to_string(), &["canary"]);
    has(
        &folder.review(&inputs, "", 0).concat(),
        &["`admim` in pager.csv (nearest: `admin`)", "the cause `Full disk`"],
    );
    has(&folder.review(&inputs.replace("= 'web'", "= 'wep'"), "", 2)[1], &["did you mean `web`?"]);
}

#[test]
fn deployments_give_the_rates_of_changes_and_errors_name_keys_that_exist() {
    let folder = Folder::new(&[workload("web", 2, "web", "")]);
    let history = "service,deployed_at,status,restored_at\nweb,2025-01-01 00:00,success,\n\
        web,2025-06-01 00:00,failure,2025-06-01 02:00\nweb,2026-01-01 00:00,success,\n";
    folder.write("deploys.csv", history);
    let answer = folder.answer("web", "", "--frequencies deploys.csv");
    near(&answer["events"][0]["per-year"], 3.0);
    near(&answer["down-hours"]["value"], 2.0);
    let serial = history.replace("2025-06-01 02:00", "45809.0833333");
    let days = [("2025-01-01 00:00", "45658"), ("2025-06-01 00:00", "45809"), ("2026-01-01 00:00", "46023")];
    let all_serial = days.iter().fold(serial.clone(), |text, (date, day)| text.replace(date, day));
    for text in [serial, all_serial] {
        folder.write("deploys.csv", &text);
        near(&folder.answer("web", "", "--frequencies deploys.csv")["down-hours"]["value"], 2.0);
    }
    folder.write("deploys.csv", &history.replace("2025-06-01 02:00", "120"));
    has(&folder.review("", "--frequencies deploys.csv", 0).concat(), &["`restored_at` isn't read"]);
    let rows =
        String::from_iter((0..2_000).map(|row| format!("web,{},success,\n", 1_750_000_000 + 400 * row)));
    folder.write("deploys.csv", &format!("service,deployed_at,status,restored_at\n{rows}"));
    has(
        &folder.review("", "--frequencies deploys.csv", 2)[1],
        &["changes a year of web, and the limit is 50000"],
    );
    folder.write("deploys.csv", &format!("service,deployed_at,status,restored_at\n{}", rows.repeat(100)));
    has(
        &folder.review("", "--frequencies deploys.csv", 2)[1],
        &["200001 lines, and the limit for a history of deployments is 100000"],
    );
    folder.write("deploys.csv", &history.replace("deployed_at", "shipped").replace("failure", "undone"));
    let inputs = "[[deployments]]\nfile = 'deploys.csv'\ncolumn = ['start=shipped', 'state=status']\n";
    has(&folder.review(inputs, "", 2)[1], &["is `undone` a failure? `down = \"WORD\"`"]);
    near(&folder.answer("web", &format!("{inputs}down = 'undone'"), "")["down-hours"]["value"], 2.0);
}

#[test]
fn a_survey_replaces_guessed_dependencies_starts_and_poison() {
    let folder = Folder::of_two_entrances();
    let down = |role: &str, out_seconds: u64| {
        json!({"type": "answer", "id": format!("down:{role}"), "roles": [role], "outcome": "survived", "requests": 200,
            "out-ns": out_seconds * 1_000_000_000, "back-ns": 20_000_000_000_u64})
    };
    let poison = json!({"type": "answer", "id": "POST /notes:poison", "outcome": "failed", "broken": [{"story": {"remove": ["row 1"]}}]});
    let pile = json!({"type": "answer", "outcome": "survived",
        "strain": {"dependencies": [{"operation": "POST /notes", "callee": "pay.example.com", "works-without": false}]}});
    folder.write("answers.jsonl", &format!("{}\n{}\n{poison}\n{pile}", down("db", 0), down("admin", 50)));
    let inputs = format!("entrances = ['web']\nsurvey = 'answers.jsonl'\nsafeguards.retries = 0\n{POISON}");
    let answer = folder.answer("web", &inputs, "");
    assert_eq!(
        needs(&answer),
        "web 2 stated, admin 1 measured, pay.example.com null measured, db null measured"
    );
    // The stored poison of `web` lasts its hour without any retry, and that of `admin` costs a start.
    let seconds = answer["down-hours"]["value"].as_f64().unwrap() * 3_600.0;
    assert!((3_619.0..3_660.0).contains(&seconds), "{seconds}");
}

#[test]
#[ignore = "slow: it makes a review"]
fn lost_zones_get_a_third_zone_or_a_standby() {
    for (replicas, name) in
        [(3, "a third zone"), (1, "a third zone, and a standby with automatic failover for db")]
    {
        let folder =
            Folder::new(&[workload("web", 2, "web", "'db:6379'"), workload("db", replicas, "etcd", "")]);
        let software = &folder.answer("web", ZONES, "--zones 2 --hosts 4")["software"];
        assert_eq!(software["advice"][0]["name"], name, "{software}");
        near(&software["advice"][0]["hours"]["value"], 0.6);
        near(&software["grounds"]["guessed-share"], 1.0);
    }
}

#[test]
#[ignore = "slow: it makes a review"]
fn a_service_that_publishes_unready_pods_keeps_sending_requests_to_a_lost_zone() {
    let [usual, published] = ["", "publishNotReadyAddresses: true, "].map(|field| {
        let web = workload("web", 3, "web", "'api:6379'");
        let api = workload("api", 3, "api", "").replace("type: ", &format!("{field}type: "));
        let inputs = format!("safeguards.retries = 0\n{ZONES}");
        Folder::new(&[web, api]).answer("web", &inputs, "")["down-hours"]["value"].as_f64().unwrap()
    });
    assert!(published > 2.0 * usual, "{usual} {published}");
}

#[test]
fn the_users_balancer_takes_unready_pods_if_their_service_publishes_them() {
    let [usual, published] = ["", "publishNotReadyAddresses: true, "].map(|field| {
        let web = workload("web", 3, "web", "").replace("type: ", &format!("{field}type: "));
        let inputs = format!("safeguards.retries = 0\n{ZONES}");
        Folder::new(&[web]).answer("web", &inputs, "")["down-hours"]["value"].as_f64().unwrap()
    });
    assert!(published > 2.0 * usual, "{usual} {published}");
}

/// A StatefulSet that speaks HTTP, with a `volume` of this sort, if any.
fn stateful(name: &str, image: &str, arguments: &str, volume: &str) -> String {
    let plain = workload(name, 1, image, arguments).replace("6379", "8080");
    let mounted = format!(
        "volumes: [{{name: a, {volume}}}], containers: [{{volumeMounts: [{{name: a, mountPath: /a}}], "
    );
    if volume.is_empty() { plain } else { plain.replace("containers: [{", &mounted) }
}

#[test]
fn a_stateful_set_loses_no_data_if_it_has_no_place_for_any_or_leaves_it_to_a_store() {
    let folder = Folder::new(&[
        workload("web", 1, "web", "'bare-db:8080', 'front-db:8080', 'lossy-db:8080'"),
        stateful("bare-db", "bare", "", ""),
        stateful("front-db", "front", "'safe-db:8080'", "emptyDir: {}"),
        stateful("lossy-db", "lossy", "", "emptyDir: {}"),
        stateful("safe-db", "safe", "", "nfs: {server: files, path: /a}"),
    ]);
    let [text, _] = folder.review(&ZONES.replace("zone-lost", "store-rollout"), "", 0);
    has(&text, &["DATA IS LOST", "a volume claim for lossy-db\n"]);
}

#[test]
fn of_the_groups_of_one_cluster_only_the_listed_voters_need_a_majority() {
    let folder = Folder::new(&[
        workload("web", 1, "web", "'data-db:6379'"),
        workload("data-db", 5, "opensearch", "'vote-db:6379'"),
        workload("vote-db", 3, "opensearch", "'vote-db-0,vote-db-1,vote-db-2'"),
    ]);
    let [text, _] = folder.review(POISON, "-v", 0);
    assert!(text.contains("2 of 3 replicas") && !text.contains("3 of 5 replicas"), "{text}");
}
