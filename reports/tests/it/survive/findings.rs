//! What is a finding, what is survived, and what isn't tested: `tests/files/flawed`, with and without its bugs.

use super::{Survey, is_missing, survive};
use serde_json::json;
use std::path::Path;

const FLAWED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/flawed");

/// Asks the web server with `bug`, beside the services `beside`. Its requests use what `uses` names.
fn ask(bug: &str, uses: &str, beside: &[&str], arguments: &[&str]) -> Survey {
    let folder = tempfile::tempdir().unwrap();
    ask_in(folder.path(), &[("BUG", bug), ("USES", uses)], beside, arguments)
}

fn ask_in(folder: &Path, variables: &[(&str, &str)], beside: &[&str], arguments: &[&str]) -> Survey {
    let profiles: Vec<&str> = beside.iter().flat_map(|service| ["--profile", service]).collect();
    survive(FLAWED, folder, variables, &[&profiles[..], &["--back-after", "15s"], arguments].concat())
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_cache_without_a_timeout_is_a_finding_and_one_that_only_slows_is_none() {
    needs_programs!();
    let arguments = ["--only", "unreachable:web:cache", "--set", "workload.caches=cache"];
    let flawed = ask("no-timeout", "cache", &["cache"], &arguments);
    flawed.has(1, &["outage:cache"]);
    let outage = &flawed.answers["unreachable:web:cache"]["outage"];
    assert!(
        outage["length-ns"].as_u64() > Some(20_000_000_000) && outage["failed"] == outage["sent"],
        "{outage}"
    );
    let slow = ask("slow-timeout", "cache", &["cache"], &arguments);
    slow.has(0, &[]);
    slow.says("requests succeed, but take more than 2s");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_part_is_optional_if_users_are_served_while_it_is_down() {
    needs_programs!();
    let arguments = ["--only", "unreachable:web:cache"];
    ask("no-timeout", "cache", &["cache"], &arguments).has(1, &["outage:cache"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_balancer_covers_a_replica_unless_its_health_check_asks_the_cache() {
    needs_programs!();
    if is_missing("haproxy") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let ask = |bug, only: &[&str]| {
        let arguments = [&["--only", "down:cache", "--set", "workload.caches=cache"], only].concat();
        ask_in(
            folder.path(),
            &[("BUG", bug), ("USES", "cache"), ("REPLICAS", "2")],
            &["cache", "lb"],
            &arguments,
        )
    };
    let correct = ask("", &["--only", "gone:web"]);
    correct.has(0, &[]);
    assert!(correct.answers["gone:web"]["outage"].is_object(), "checks take time: {}", correct.text);
    ask("health-asks-cache", &[]).has(1, &["outage:cache"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn an_outage_of_the_only_database_counts_only_against_a_target() {
    needs_programs!();
    let correct = ask("", "db", &["db"], &["--only", "restart:db", "--only", "restart-with-stale-dns:web"]);
    correct.has(0, &[]);
    ask("", "db", &["db"], &["--only", "restart:db", "--errors-for", "1s"]).has(1, &["long-outage"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_leak_of_connections_is_explained_by_the_log() {
    needs_programs!();
    let flawed = ask("leak", "db", &["db"], &["--only", "restart:db"]);
    flawed.has(1, &["stuck:web:no free connection"]);
    flawed.says("\n        fault   db restarts\n        users   see ");
    flawed.says("\n      Wrong now: web logs");
    flawed.says("\n      Usual fix: give each call a timeout, and reconnect after an error\n");
    flawed.says("\n      Tried:     survived with a restart of web after");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn sockets_that_pile_up_with_each_fault_are_a_finding() {
    needs_programs!();
    let leaky = ask("leaks-sockets", "db", &["db"], &["--only", "down:db"]);
    leaky.has(1, &["leaks:more descriptors after each fault"]);
    assert_eq!(leaky.findings[0]["class"], "no-recovery");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_redis_that_is_used_as_a_cache_is_one() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let correct = ask("", "redis", &["redis"], &["--only", "crash:redis"]);
    correct.has(0, &[]);
    correct.says("taken as a cache");
    ask("needs-redis", "redis", &["redis"], &["--only", "hang:redis"]).has(1, &["outage:redis"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn jobs_in_a_list_that_no_worker_waits_for_are_a_finding() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let ask = |bug| ask(bug, "list", &["redis", "worker"], &["--only", "hang:web"]);
    let stray = ask("wrong-list");
    stray.has(1, &["pile:redis.jobs"]);
    stray.says("worker waits for `app:jobs` in database 0 of redis");
    let unrelated = ask("other-list");
    unrelated.has(0, &[]);
    unrelated.says("no program reads it; worker waits for `mails`");
    ask("").has(0, &[]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_name_that_is_resolved_once_is_a_finding() {
    needs_programs!();
    ask("resolves-once", "db", &["db"], &["--only", "restart-with-stale-dns:web"])
        .has(1, &["stale-address:web"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn the_load_stays_while_a_retry_storm_sustains_itself() {
    needs_programs!();
    let arguments = ["--only", "web hangs for 10 s", "--back-after", "40s"];
    let folder = tempfile::tempdir().unwrap();
    survive(FLAWED, folder.path(), &[("BUG", "storm")], &arguments).has(1, &["stuck"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_crash_costs_a_restart_and_follows_the_restart_policy() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let ask = |policy| {
        ask_in(
            folder.path(),
            &[("RESTART", policy), ("USES", "db")],
            &["db"],
            &["--only", "crash:web", "--only", "crash:db"],
        )
    };
    let supervised = ask("always");
    supervised.has(0, &[]);
    assert!(supervised.answers["crash:web"]["outage"]["failed"].as_u64() > Some(0), "{}", supervised.text);
    let unsupervised = ask("no");
    unsupervised.has(1, &["no-restart"]);
    unsupervised.says("Nothing restarts db, web");
    unsupervised.says("survived with `restart: always` for ");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn polling_is_no_use_and_all_forms_say_not_tested() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let forms = ["--junit", "a.xml", "--html", "a.html", "--markdown", "a.md"];
    let arguments = [&["--only", "restart:worker", "--only", "restart:web"][..], &forms].concat();
    let idle = ask_in(folder.path(), &[("USES", "db")], &["db", "worker"], &arguments);
    idle.has(0, &[]);
    assert_eq!(idle.answers["restart:worker"]["outcome"], "not-tested", "{}", idle.text);
    assert_eq!([&idle.end["survived"], &idle.end["not-tested"]], [&json!(1); 2]);
    for (file, sign) in [
        ("a.xml", "skipped=\"1\""),
        ("a.html", "worker: not judged"),
        ("a.md", "not judged, since nothing was exercised (1)"),
    ] {
        let text = std::fs::read_to_string(folder.path().join(file)).unwrap();
        assert!(text.contains(sign) && text.contains("no request depended on worker"), "{text}");
    }
    let busy = ask("", "queue", &["db", "worker"], &["--only", "restart:worker"]);
    assert_eq!(busy.answers["restart:worker"]["outcome"], "survived", "{}", busy.text);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_worker_that_is_broken_without_faults_heads_the_table() {
    needs_programs!();
    let dead = ask("worker-ends", "queue", &["db", "worker"], &["--only", "restart:worker"]);
    dead.has(1, &["ends:worker"]);
    dead.says("warning: worker ends without faults, and isn't asked: CRITICAL: cannot use the broker");
    let useless = ask("drops-jobs", "queue", &["db", "worker"], &["--only", "restart:worker"]);
    useless.has(1, &["errors:worker"]);
    assert_eq!(useless.answers["restart:worker"]["outcome"], "not-tested", "{}", useless.text);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn one_error_of_a_worker_that_then_rests_is_a_finding_and_a_count_of_none_is_not() {
    needs_programs!();
    let ask = |bug| ask(bug, "queue", &["db", "worker"], &["--only", "restart:worker"]);
    let hangs = ask("worker-hangs");
    hangs.has(1, &["errors:worker"]);
    hangs.says("worker logs: KeyError: 'name'");
    ask("counts-failures").has(0, &[]);
    let timer = ask("nightly-error");
    timer.has(4, &[]);
    timer.says("warning: without faults, worker logs: ERROR no exchange rates");
}

#[test]
fn a_broken_home_page_is_no_table_and_a_setup_wizard_is_named() {
    needs_programs!();
    let broken = ask("broken-home", "", &[], &["--only", "restart:web"]);
    broken.has(4, &[]);
    broken.says("these pages give status 500 or above: /");
    ask("needs-setup", "", &[], &["--only", "restart:web"]).says("warning: all pages redirect to /setup");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_worker_that_never_works_is_a_finding_whatever_its_exit_code() {
    needs_programs!();
    let quits = ask("worker-quits", "queue", &["db", "worker"], &["--only", "restart:worker"]);
    quits.has(1, &["ends:worker"]);
    quits.says("no queue to listen to");
    ask("wrong-broker", "queue", &["db", "worker"], &["--only", "restart:worker"]).has(1, &["errors:worker"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_site_without_a_page_is_no_table_and_the_end_of_a_redirection_is_named() {
    needs_programs!();
    for (bug, cause) in [("redirect-loop", "redirect in a loop: /"), ("unknown-host", "`/` gives status 400")]
    {
        let broken = ask(bug, "", &[], &["--only", "restart:web"]);
        broken.has(4, &[]);
        broken.says(cause);
    }
    ask("wants-https", "", &[], &["--only", "restart:web"])
        .says("warning: `/` redirects to https://localhost/");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn an_api_may_lack_updates_and_its_broken_home_page_is_a_finding() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let ask = |keys: &str| {
        let api = format!(
            "{{ image: python, command: python3 /a.py, ports: ['8000'], volumes: ['{FLAWED}/jobs.py:/a.py'] }}"
        );
        let compose = format!("services: {{ api: {api} }}\nx-hogwash: {{ keys: 2, {keys} }}");
        std::fs::write(folder.path().join("compose.yaml"), compose).unwrap();
        survive(".", folder.path(), &[], &["--only", "hang:api"])
    };
    let writes = r#"http-create: POST /jobs, http-body: '{"name": "{value}"}', http-read: 'GET /jobs/{id}'"#;
    ask(writes).has(0, &[]);
    ask(&format!("{writes}, paths: / /jobs, fields: name")).has(1, &["home-page"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn users_write_as_they_are_told_and_a_store_without_traffic_is_not_tested() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let server =
        format!("nodes.web = {{ run = 'python3 app.py web', files = '{FLAWED}/app.py', ready = 8000 }}");
    let ask = |rest: &str| {
        std::fs::write(
            folder.path().join("a.toml"),
            format!("name = 'a'\nduration = '1s'\n{server}\n{rest}"),
        )
        .unwrap();
        survive("a.toml", folder.path(), &[], &["--only", "hang:redis"])
    };
    let redis = "nodes.redis.run = 'redis-server'";
    // The server has no such path, so only users who try it fail.
    ask(&format!(
        "{redis}\nworkload = {{ client = 'web', target = 'web:8000', http-write = 'PUT /a/{{key}}' }}"
    ))
    .says("404");
    let files = FLAWED.replace("flawed", "verdicts/client.sh");
    let own = ask(&format!(
        "{redis}\nnodes.user = {{ run = 'sh client.sh 999:ok', files = '{files}', once = true }}"
    ));
    assert_eq!(own.answers["hang:redis"]["outcome"], "not-tested", "{}", own.text);
}

#[test]
fn skipped_build_steps_head_the_table() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let recipe = "FROM python\nRUN python3 manage.py compress\nCMD python3 -m http.server -d /usr/share/misc";
    std::fs::write(folder.path().join("Dockerfile"), recipe).unwrap();
    std::fs::write(folder.path().join("compose.yaml"), "services: { web: { build: ., ports: ['8000'] } }")
        .unwrap();
    let survey = survive(".", folder.path(), &[], &["--only", "restart:web"]);
    let warning = survey.end["warnings"][0].as_str().unwrap_or_default();
    assert!(
        warning.contains("build steps of web") && warning.contains("manage.py compress"),
        "{}",
        survey.text
    );
}

#[test]
fn a_server_may_close_each_connection_after_its_answer() {
    needs_programs!();
    ask("closes-unannounced", "", &[], &["--only", "restart:web"]).has(0, &[]);
}

#[test]
fn an_application_that_is_left_out_is_no_table() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let compose = "services:\n  app: { image: example/notes, ports: ['80:80'] }\n  db: { image: redis }";
    std::fs::write(folder.path().join("compose.yaml"), compose).unwrap();
    let survey = survive(".", folder.path(), &[], &[]);
    survey.has(4, &[]);
    survey.says("app is left out");
    let proxy = "services:\n  app: { image: example/notes }\n  \
                 front: { image: nginx, ports: ['80:80'], volumes: ['./a.conf:/etc/nginx/conf.d/a.conf'] }";
    std::fs::write(folder.path().join("compose.yaml"), proxy).unwrap();
    std::fs::write(folder.path().join("a.conf"), "server { location /x/ { proxy_pass http://app:3000; } }")
        .unwrap();
    if !is_missing("nginx") {
        survive(".", folder.path(), &[], &[]).says("the application can't run: app is left out");
    }
}

#[test]
fn a_time_limit_leaves_questions_for_the_same_command() {
    needs_programs!();
    let survey = ask("", "", &[], &["--time-limit", "0s"]);
    assert!(survey.answers.is_empty() && survey.end["questions"].as_u64() > Some(5), "{}", survey.text);
    survey.says("no finding in 0 of ");
    survey.says(
        "the time limit is reached before the first question: the same command continues with a longer",
    );
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_store_that_cannot_be_written_loses_no_finding() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("full"), "").unwrap();
    let arguments = ["--only", "unreachable:web:cache", "--store", "full/store"];
    let survey = ask_in(folder.path(), &[("BUG", "no-timeout"), ("USES", "cache")], &["cache"], &arguments);
    survey.has(1, &["outage:cache"]);
    survey.says("not all runs and answers are stored");
}
