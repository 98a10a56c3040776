//! NATS, with JetStream.

mod syntax;

use super::clustering::{Cure, is_yes};
use super::topics::{Topic, number};
use super::{Clustering, Comments, Config, Durable, Kind, Launch, Login, Product, Protocol, Seat, Security};
use syntax::{Document, Value};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/nats-server",
    package: "nats-server",
    port: 4222,
    configured_port,
    comments: Comments { of_ends: &["#", "//"], after: Some("{}[],;\"'"), ..Comments::SHELL },
    data_folders: &["/data", "/bitnami/nats"],
    declares_volume: false,
    configured_folder: |config| {
        let config = with_flags(config);
        let keys = ["jetstream.store_dir", "jetstream.storedir", "jetstream.store", "store_dir", "storedir"];
        config.go_flag(&["store_dir", "sd"]).or_else(|| settings(&config).text(&keys))
    },
    // Images have BusyBox's `wget`, and the host may not.
    can_run_check: |check| !check.contains("wget"),
    titles: &["NATS"],
    version: &["nats-server", "--version"],
    clustering: Some(&Clustering {
        scripts: &["/nats/run.sh"],
        launch,
        client,
        syncs,
        durable,
        topic,
        ..Clustering::PLAIN
    }),
    security,
    is_only_in_clusters: true,
    ..Product::new(&super::rows::nats::ROW, Kind::Broker, Protocol::Own("nats"), "")
};

/// The files that images ship. They open the usual ports, and start no JetStream.
const SHIPPED: [&str; 3] = ["nats-server.conf", "/nats-server.conf", "/etc/nats/nats-server.conf"];

/// The server's flags, with those of Bitnami's variable.
fn with_flags(config: &Config) -> Config {
    let own = config.words().into_iter().skip_while(|word| !word.starts_with('-'));
    let extra = config.variable("NATS_EXTRA_ARGS").filter(|_| config.is_bitnami()).and_then(crate::words);
    Config { command: own.chain(extra.unwrap_or_default()).collect(), ..config.clone() }
}

fn path(config: &Config) -> Option<String> {
    config.go_flag(&["config", "c"]).or(config.command.is_empty().then(|| SHIPPED[2].to_owned()))
}

fn file(config: &Config) -> Option<String> {
    config.read(&path(config)?)
}

fn document(config: &Config) -> Option<Document> {
    Document::read(config, &path(config)?)
}

/// All that its configuration file says.
fn settings(config: &Config) -> Value {
    document(config).map_or(Value::Block(Vec::new(), 0), |document| document.root)
}

fn is_on(word: &str) -> bool {
    is_yes(word) || ["on", "enable", "enabled"].iter().any(|own| own.eq_ignore_ascii_case(word))
}

/// The first user whose password is written out, and who isn't one of the system's account, which has no JetStream.
fn first_user(settings: &Value) -> Option<(String, String)> {
    let system = settings.text(&["system_account", "system"]).unwrap_or("$SYS".to_owned());
    let accounts = settings.get("accounts").map_or(&[][..], Value::entries);
    let accounts = accounts.iter().filter(|(name, _)| *name != system).map(|(_, account)| account);
    let blocks = settings.get("authorization").into_iter().chain(accounts);
    let mut users =
        blocks.flat_map(|block| [block].into_iter().chain(block.get("users").map_or(&[][..], Value::items)));
    users.find_map(|user| {
        let password = user.text(&["password", "pass"]).filter(|password| !password.starts_with("$2"));
        user.text(&["user", "username"]).zip(password)
    })
}

fn security(config: &Config) -> Security {
    let config = &with_flags(config);
    let settings = settings(config);
    let (flag, setting) = (|name: &str| config.go_flag(&[name]), |path: &str| settings.text(&[path]));
    let has = |path: &str| setting(path).is_some_and(|value| is_on(&value));
    let of_flags = ["tlscert", "tlskey", "tlscacert"].into_iter().filter_map(flag);
    let keys = ["tls", "cluster.tls"]
        .map(|block| ["cert_file", "key_file", "ca_file"].map(|key| format!("{block}.{key}")));
    let token = flag("auth").or_else(|| setting("authorization.token"));
    let has_default = setting("no_auth_user").is_some();
    let login = flag("user").zip(flag("pass")).or_else(|| first_user(&settings).filter(|_| !has_default));
    let (user, password) = login.unwrap_or((String::new(), token.unwrap_or_default()));
    Security {
        is_tls: flag("tlscert").or_else(|| setting("tls.cert_file")).is_some(),
        is_handshake_first: has("tls.handshake_first"),
        needs_certificate: config.has_flag(&["--tlsverify", "-tlsverify"])
            || has("tls.verify")
            || has("tls.verify_and_map"),
        files: of_flags.chain(keys.iter().flatten().filter_map(|path| setting(path))).collect(),
        user,
        password,
        ..Security::default()
    }
}

fn configured_port(config: &Config) -> Option<u16> {
    let config = with_flags(config);
    let of_file = || settings(&config).text(&["port", "listen"]);
    config.go_flag(&["port", "p"]).or_else(of_file)?.rsplit(':').next()?.parse().ok()
}

fn syncs(config: &Config) -> bool {
    let interval = settings(&with_flags(config)).text(&["jetstream.sync_interval", "jetstream.sync"]);
    interval.is_some_and(|interval| interval.eq_ignore_ascii_case("always"))
}

/// No flag has the setting, so the server gets a copy of its file with it.
fn durable(config: &Config, version: Option<&str>) -> Cure {
    const TITLE: &str = "sync_interval: always";
    const COPY: &str = "/nats-syncing.conf";
    if syncs(config) {
        return None;
    }
    let untried = |why: &str| Some(Err(format!("`{TITLE}` isn't tried, since {why}")));
    let release =
        Vec::from_iter(version.unwrap_or_default().split('.').map_while(|part| part.parse::<u32>().ok()));
    if release < vec![2, 10] {
        return untried(&format!(
            "it needs NATS 2.10, and this is {}",
            version.unwrap_or("an unknown release")
        ));
    }
    let own = with_flags(config);
    let text = match file(&own) {
        None if own.command.is_empty() => format!("jetstream {{\n{TITLE}\nstore_dir: /data\n}}\n"),
        None => format!("jetstream {{\n{TITLE}\n}}\n"),
        Some(text) => match document(&own).and_then(|document| with_line(&text, &document, TITLE)) {
            Some(text) => text,
            None => {
                return untried(
                    "hogwash can't add it to this configuration: add it, and review that one too",
                );
            }
        },
    };
    if config.script().is_some() || config.is_bitnami() {
        return untried("a script starts the server: add it, and review that one too");
    }
    let texts = sim::text::quoted(&format!("{COPY}={}", sim::text::escape_placeholders(&text)));
    Some(Ok(Durable { title: TITLE, appended: vec![("texts", texts), ("run", format!("--config {COPY}"))] }))
}

/// The configuration `text` with `line` at the end of its block `jetstream`. `None` if it enables that without a block, has
/// the setting under its other name, or includes files, which a copy wouldn't find.
fn with_line(text: &str, Document { root, includes }: &Document, line: &str) -> Option<String> {
    match root.get("jetstream") {
        _ if !includes.is_empty() || root.get("jetstream.sync").is_some() => None,
        None => Some(format!("{text}\njetstream {{\n{line}\n}}\n")),
        Some(Value::Block(_, rest)) => {
            let (start, end) = text.split_at(text.len() - rest);
            Some(format!("{start}\n{line}\n{end}"))
        }
        Some(_) => None,
    }
}

fn topic(words: &[&str]) -> Option<Topic> {
    let adds = words.windows(2).any(|pair| matches!(pair, ["stream" | "str" | "s", "add" | "create"]));
    let usual = (!words.contains(&"--replicas") && !words.contains(&"--config")).then_some(1);
    let topic = Topic { copies: number(words, "--replicas").or(usual), in_sync: None };
    (adds && words.iter().any(|word| word.contains("nats"))).then_some(topic)
}

fn has_jetstream(config: &Config) -> bool {
    let in_file = match document(config).filter(|document| !document.includes.contains(&false)) {
        Some(Document { root, .. }) => root.get("jetstream").is_some_and(|_| {
            root.text(&["jetstream", "jetstream.enabled", "jetstream.enable"]).is_none_or(|word| is_on(&word))
        }),
        // A script writes the file.
        None => config.told().contains("jetstream"),
    };
    in_file || config.has_flag(&["-js", "--js", "-jetstream", "--jetstream"])
}

fn client(config: &Config) -> Result<Option<Login>, String> {
    let config = with_flags(config);
    // For a node without any settings, the host's stand-in starts JetStream.
    if !has_jetstream(&config)
        && (!config.command.is_empty() || config.image.is_some() || file(&config).is_some())
    {
        return Err("it runs without JetStream, and so keeps no messages: add `--jetstream`".to_owned());
    }
    Ok(Some(Login::default()))
}

fn launch(config: &Config, seat: &Seat) -> Result<Launch, String> {
    let config = with_flags(config);
    let words = ["nats-server".to_owned()].into_iter().chain(config.command.clone()).collect();
    let mut launch = Launch { words, ..Launch::default() };
    let has_file = file(&config).is_some();
    match config.go_flag(&["config", "c"]) {
        Some(path) if !has_file && SHIPPED.contains(&&*path) => {
            _ = launch.texts.insert(path, "port: 4222\n".to_owned())
        }
        None if has_file => launch.words.extend(["--config", SHIPPED[2]].map(str::to_owned)),
        _ => {}
    }
    if config.command.is_empty() && !has_file {
        launch.add_flag("--jetstream", "");
        launch.add_flag("--store_dir", "/data");
    }
    let is_wanted = seat.is_open() || config.variable("NATS_ENABLE_CLUSTER").is_some_and(is_yes);
    if is_wanted
        && settings(&config).get("cluster").is_none()
        && config.go_flag(&["cluster", "routes"]).is_none()
    {
        for (names, value) in [
            (&["server_name", "name", "n"][..], seat.host().to_owned()),
            (&["cluster_name"], "hogwash".to_owned()),
            (&["cluster"], "nats://0.0.0.0:6222".to_owned()),
            (&["routes"], seat.list(|_, host| format!("nats://{host}:6222"))),
        ] {
            if config.go_flag(names).is_none() {
                launch.add_flag(&format!("--{}", names[0]), &value);
            }
        }
    }
    Ok(launch)
}
