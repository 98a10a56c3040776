//! Redis, and Valkey.

use super::grammar::lines::{self, Pairs};
use super::{
    Comments, Config, DurableFlags, Fork, Kind, Login, Passwords, Product, Protocol, Security, file_name,
};

/// The second password is the judge's own.
const ROTATION: &str = r#"port=$1 cli=$(command -v redis-cli || command -v valkey-cli)
ask() { "$cli" -p "$port" --no-auth-warning -a "$@"; }
[ "$(ask "$3" acl setuser default resetpass ">$4" '>hogwash_judge')" = OK ] && ask "$4" client kill user default >/dev/null"#;

pub(super) const PRODUCT: Product = Product {
    program: "/usr/bin/redis-server",
    package: "redis-server",
    port: 6379,
    configured_port: |config| {
        directive(config, if has_only_tls(config) { "tls-port" } else { "port" })?.parse().ok()
    },
    security: |config| Security {
        is_tls: has_only_tls(config),
        needs_certificate: !is_set_to(config, "tls-auth-clients", "no"),
        files: ["tls-cert-file", "tls-key-file", "tls-ca-cert-file"]
            .iter()
            .filter_map(|name| directive(config, name))
            .collect(),
        ..Security::default()
    },
    data_folders: &["/data", "/bitnami/redis", "/bitnami/valkey"],
    configured_folder: |config| directive(config, "dir").filter(|folder| folder.starts_with('/')),
    own_data_folder: Some("/data"),
    comments: Comments::REDIS,
    completed,
    login,
    is_cache: |config| is_set_to(config, "save", "") && !is_set_to(config, "appendonly", "yes"),
    manages_failover,
    passwords: Some(Passwords { accounts: |config| Vec::from_iter(login(config)), script: ROTATION }),
    durable_flags: Some(DurableFlags {
        flags: "--appendonly yes --appendfsync always",
        are_needed: |config| {
            // Bitnami's own entrypoint would take a flag for the program.
            let takes_flags = !(config.is_bitnami() && config.image.is_some() && config.command.is_empty());
            takes_flags
                && !(is_set_to(config, "appendonly", "yes") && is_set_to(config, "appendfsync", "always"))
        },
    }),
    can_run_check: |check| {
        ["redis-cli", "valkey-cli"].iter().all(|client| !check.contains(client) || super::is_on_host(client))
    },
    advice: "; if it is only a cache, say `--set workload.caches={role}`",
    titles: &["Redis", "Valkey"],
    version: &["redis-server", "--version"],
    fork: Some(Fork { title: "Valkey", program: "valkey-server" }),
    replication: &["replicaof", "slaveof", "master_host", "primary_host", "cluster-enabled"],
    fails_over: false,
    ..Product::new(&super::rows::redis::ROW, Kind::Store, Protocol::Redis, include_str!("redis.sh"))
};

/// Whether its command, or the script that this names, starts Sentinel.
fn manages_failover(config: &Config) -> bool {
    let words = config.words();
    let scripts = words.iter().filter(|word| word.ends_with(".sh")).filter_map(|path| config.read(path));
    let own = config.script().map_or(words.join(" "), str::to_owned);
    let text = Vec::from_iter(scripts.chain([own])).join("\n").replace("\\\n", " ");
    let lines = Comments::SHELL.lines(&text);
    let modes = Vec::from_iter(lines.flat_map(|line| line.split([';', '&'])).filter_map(is_sentinel));
    if modes.contains(&true) && modes.contains(&false) {
        // A script for both roles is told which one it has.
        return config
            .command
            .iter()
            .chain(config.environment.values())
            .any(|word| word.eq_ignore_ascii_case("sentinel"));
    }
    modes.contains(&true)
}

/// Whether `command` starts Sentinel or a plain server; `None` if it starts neither.
fn is_sentinel(command: &str) -> Option<bool> {
    let words = Vec::from_iter(command.split_whitespace());
    // A host may have that name too, but no file follows it.
    let starts = |pair: &[&str]| {
        ["redis-sentinel", "valkey-sentinel"].contains(&file_name(pair[0]))
            && pair[1].contains(['/', '.', '$'])
    };
    // After a flag, it is an argument.
    let first_flag = words.iter().position(|word| word.starts_with('-') && *word != "--");
    let mut pairs = words.windows(2).take(first_flag.unwrap_or(words.len()));
    let is_sentinel = words.contains(&"--sentinel") || pairs.any(starts);
    (is_sentinel || words.iter().any(|word| PRODUCT.row.programs.contains(&file_name(word))))
        .then_some(is_sentinel)
}

/// Whether it drops any key when its memory is full.
pub(super) fn evicts(config: &Config) -> bool {
    directive(config, "maxmemory-policy")
        .is_some_and(|policy| policy.to_ascii_lowercase().starts_with("allkeys-"))
}

/// `words` with what Redis Stack, Valkey's image and Bitnami's add for their variables.
fn completed(config: &Config, words: Vec<String>) -> Vec<String> {
    let listed =
        |names: &[&str]| config.secret(names).and_then(|line| crate::words(&line)).unwrap_or_default();
    let is_script = |word: &String| word.ends_with("/run.sh") || word == "/entrypoint.sh";
    let runs_script = words.first().is_none_or(|first| first.starts_with('-') || is_script(first));
    let flags = || words.iter().skip_while(|word| is_script(word)).cloned().collect();
    match () {
        () if config.is_bitnami() && runs_script => {
            [of_bitnami(config), listed(&["REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS"]), flags()].concat()
        }
        () if config.reference.contains("redis-stack") && runs_script => {
            [config.files(&["/redis-stack.conf"]), listed(&["REDIS_ARGS"]), flags()].concat()
        }
        () if !config.is_bitnami() && PRODUCT.runs_server(&words) => {
            [words, listed(&["VALKEY_EXTRA_FLAGS"])].concat()
        }
        () => words,
    }
}

/// The configuration that Bitnami's image writes, as arguments.
fn of_bitnami(config: &Config) -> Vec<String> {
    let product = if config.reference.contains("valkey") { "valkey" } else { "redis" };
    let value = |name: &str| config.secret(&[&format!("{}_{name}", product.to_ascii_uppercase())]);
    let is_on = |name| value(name).map(|word| ["yes", "true", "1"].contains(&&*word.to_ascii_lowercase()));
    let mounted = |name: &str| config.files(&[&format!("/opt/bitnami/{product}/mounted-etc/{name}.conf")]);
    let mut words = mounted(product);
    if !words.is_empty() {
        return words;
    }
    let mut flag = |name: &str, value: Option<String>| {
        words.extend(value.into_iter().flat_map(|value| [format!("--{name}"), value]));
    };
    flag("appendonly", Some(if is_on("AOF_ENABLED") == Some(false) { "no" } else { "yes" }.to_owned()));
    let rules = value("RDB_POLICY").map(|rules| rules.replace('#', " "));
    flag("save", rules.or_else(|| is_on("RDB_POLICY_DISABLED")?.then(String::new)));
    flag("port", value("PORT_NUMBER"));
    flag("requirepass", value("PASSWORD"));
    let of_primary = |name| value(&format!("MASTER_{name}")).or_else(|| value(&format!("PRIMARY_{name}")));
    flag("masterauth", of_primary("PASSWORD").or_else(|| value("PASSWORD")));
    flag("include", mounted("overrides").pop());
    let is_replica = value("REPLICATION_MODE").is_some_and(|mode| mode == "slave" || mode == "replica");
    if let Some(host) = of_primary("HOST").filter(|_| is_replica) {
        let port = of_primary("PORT_NUMBER").unwrap_or_else(|| PRODUCT.port.to_string());
        words.extend(["--replicaof".to_owned(), host, port]);
    }
    words
}

/// The directives of its file and its flags in their order, each with its first argument.
fn directives(config: &Config) -> Pairs {
    let (words, mut all) = (completed(config, config.words()), Vec::new());
    let mut words = words.into_iter().peekable();
    while let Some(word) = words.next() {
        let Some(flag) = word.strip_prefix("--") else {
            all.extend(lines::redis(config, &word));
            continue;
        };
        // Redis also reads `--save ""` given as one word.
        let mut own = lines::redis_words(flag).into_iter();
        let name = own.next().unwrap_or_default().to_ascii_lowercase();
        match own.next().or_else(|| words.next_if(|next| !next.starts_with("--"))) {
            Some(path) if name == "include" => all.extend(lines::redis(config, &path)),
            argument => all.extend(argument.map(|argument| (name, argument))),
        }
    }
    all
}

/// The first argument of a directive. Later flags and lines of files override earlier ones.
fn directive(config: &Config, name: &str) -> Option<String> {
    lines::last(&directives(config), name)
}

fn has_only_tls(config: &Config) -> bool {
    is_set_to(config, "port", "0") && directive(config, "tls-port").is_some()
}

fn is_set_to(config: &Config, name: &str, value: &str) -> bool {
    directive(config, name).is_some_and(|given| given.eq_ignore_ascii_case(value))
}

/// Replicas and sentinels take no writes.
fn login(config: &Config) -> Option<Login> {
    let primary = directives(config).into_iter().rfind(|(name, _)| name == "replicaof" || name == "slaveof");
    // `no one` ends the replication.
    let is_replica = primary.is_some_and(|(_, host)| !host.eq_ignore_ascii_case("no"));
    let password = directive(config, "requirepass").unwrap_or_default();
    (!is_replica && !manages_failover(config)).then(|| Login { password, ..Login::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentinel_is_told_by_its_command_and_not_by_a_name() {
        let starts = |line: &str, role: &str| {
            let volumes = vec![("/home/redis-sentinel/conf".into(), "/conf".to_owned())];
            let environment = [("ROLE".to_owned(), role.to_owned())].into();
            manages_failover(&Config {
                command: crate::words(line).unwrap(),
                volumes,
                environment,
                ..Config::default()
            })
        };
        let shared =
            "sh -c 'if [ $ROLE = sentinel ]; then redis-server s.conf --sentinel; else redis-server; fi'";
        assert!(starts("redis-server /conf/a.conf --sentinel", ""));
        assert!(starts("sh -c 'cp a b && exec gosu redis redis-sentinel /conf/a.conf'", ""));
        assert!(starts(shared, "sentinel") && !starts(shared, "data"));
        assert!(!starts("redis-server /conf/a.conf --replicaof redis-sentinel $PORT", ""));
    }
}
