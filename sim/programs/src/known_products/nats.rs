//! NATS, with JetStream.

use super::clustering::{Cure, is_yes};
use super::topics::{Topic, number};
use super::{Clustering, Config, Durable, Kind, Launch, Login, Product, Protocol, Seat, Security};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/nats-server",
    package: "nats-server",
    port: 4222,
    configured_port,
    data_folders: &["/data", "/bitnami/nats"],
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

/// Go takes each flag with one dash or two.
fn flag(config: &Config, names: &[&str]) -> Option<String> {
    names
        .iter()
        .flat_map(|name| [format!("--{name}"), format!("-{name}")])
        .find_map(|name| config.flag(&name))
}

fn file(config: &Config) -> Option<String> {
    config.read(&flag(config, &["config", "c"]).or(config.command.is_empty().then(|| SHIPPED[2].to_owned()))?)
}

/// All values of the configuration file in their order, each after the names of its blocks and its key, with dots between them.
fn settings(config: &Config) -> Vec<(String, String)> {
    let text = file(config).unwrap_or_default();
    let lines = text.lines().filter(|line| !line.trim_start().starts_with(['#', '/']));
    let mut text = Vec::from_iter(lines).join("\n");
    for sign in ["{", "}", "[", "]"] {
        text = text.replace(sign, &format!(" {sign} "));
    }
    let is_apart = |sign: char| sign.is_whitespace() || ",=".contains(sign);
    let words = Vec::from_iter(text.split(is_apart).filter(|word| !matches!(*word, "" | ":")));
    let bare = |word: &str| word.trim_matches(['"', '\'', ':']).to_owned();
    let (mut blocks, mut all) = (Vec::new(), Vec::new());
    for (at, word) in words.iter().enumerate() {
        let (name, rest) = word.split_once(':').unwrap_or((word, ""));
        match *word {
            "{" | "[" => {
                blocks.push(words[..at].last().filter(|it| !"{}[]".contains(**it)).map(|it| bare(it)))
            }
            "}" | "]" => _ = blocks.pop(),
            _ => {
                let value = bare(if rest.is_empty() { words.get(at + 1).unwrap_or(&"") } else { rest });
                let variable = value.strip_prefix('$').and_then(|name| config.variable(name));
                let path = Vec::from_iter(blocks.iter().flatten().cloned().chain([bare(name)])).join(".");
                all.push((path, variable.map_or(value.clone(), str::to_owned)));
            }
        }
    }
    all
}

/// The first value at `path`, such as `tls.verify`.
fn setting(config: &Config, path: &str) -> Option<String> {
    settings(config).into_iter().find(|(own, _)| own == path).map(|(_, value)| value)
}

/// The first user whose password is written out, and who isn't one of the system's account, which has no JetStream.
fn first_user(config: &Config) -> Option<(String, String)> {
    let (all, system) = (settings(config), setting(config, "system_account").unwrap_or("$SYS".to_owned()));
    let is_open = |path: &str| {
        path.starts_with("authorization.")
            || path.starts_with("accounts.") && !path.starts_with(&format!("accounts.{system}."))
    };
    let logins = all.iter().filter(|(path, _)| is_open(path)).filter_map(|(path, value)| {
        let key = path.rsplit('.').next()?;
        ["user", "username", "password", "pass"]
            .contains(&key)
            .then(|| (key.starts_with("user"), value.clone()))
    });
    Vec::from_iter(logins).chunks(2).find_map(|pair| match pair {
        [(true, user), (false, password)] | [(false, password), (true, user)]
            if !password.starts_with("$2") =>
        {
            Some((user.clone(), password.clone()))
        }
        _ => None,
    })
}

fn security(config: &Config) -> Security {
    let config = &with_flags(config);
    let is_on = |path: &str| setting(config, path).is_some_and(|value| is_yes(&value));
    let of_flags = ["tlscert", "tlskey", "tlscacert"].into_iter().filter_map(|name| flag(config, &[name]));
    let keys = ["tls", "cluster.tls"]
        .map(|block| ["cert_file", "key_file", "ca_file"].map(|key| format!("{block}.{key}")));
    let token = flag(config, &["auth"]).or_else(|| setting(config, "authorization.token"));
    let has_default = setting(config, "no_auth_user").is_some();
    let login = flag(config, &["user"])
        .zip(flag(config, &["pass"]))
        .or_else(|| first_user(config).filter(|_| !has_default));
    let (user, password) = login.unwrap_or((String::new(), token.unwrap_or_default()));
    Security {
        is_tls: flag(config, &["tlscert"]).or_else(|| setting(config, "tls.cert_file")).is_some(),
        is_handshake_first: is_on("tls.handshake_first"),
        needs_certificate: config.has_flag(&["--tlsverify", "-tlsverify"])
            || is_on("tls.verify")
            || is_on("tls.verify_and_map"),
        files: of_flags.chain(keys.iter().flatten().filter_map(|path| setting(config, path))).collect(),
        user,
        password,
        ..Security::default()
    }
}

fn configured_port(config: &Config) -> Option<u16> {
    let config = with_flags(config);
    let of_file = || ["port", "listen"].iter().find_map(|key| setting(&config, key));
    flag(&config, &["port", "p"]).or_else(of_file)?.rsplit(':').next()?.parse().ok()
}

fn syncs(config: &Config) -> bool {
    let config = with_flags(config);
    let interval =
        ["jetstream.sync_interval", "jetstream.sync"].iter().find_map(|path| setting(&config, path));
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
        Some(text) => {
            match with_line(&text, TITLE).filter(|_| !text.contains("include ") && !text.contains("sync")) {
                Some(text) => text,
                None => {
                    return untried(
                        "hogwash can't add it to this configuration: add it, and review that one too",
                    );
                }
            }
        }
    };
    if config.script().is_some() || config.is_bitnami() {
        return untried("a script starts the server: add it, and review that one too");
    }
    let texts = sim::text::quoted(&format!("{COPY}={}", sim::text::escape_placeholders(&text)));
    Some(Ok(Durable { title: TITLE, appended: vec![("texts", texts), ("run", format!("--config {COPY}"))] }))
}

/// The configuration `text` with `line` in its block `jetstream`; `None` if it enables that without a block.
fn with_line(text: &str, line: &str) -> Option<String> {
    let is_comment =
        |at: usize| text[..at].rsplit('\n').next().is_some_and(|before| before.contains(['#', '/']));
    let Some((at, name)) = text.match_indices("jetstream").find(|(at, _)| !is_comment(*at)) else {
        return Some(format!("{text}\njetstream {{\n{line}\n}}\n"));
    };
    let rest = text[at + name.len()..].trim_start_matches(['"', ':', '=', ' ', '\t']).strip_prefix('{')?;
    Some(format!("{}\n{line}\n{rest}", &text[..text.len() - rest.len()]))
}

fn topic(words: &[&str]) -> Option<Topic> {
    let adds = words.windows(2).any(|pair| matches!(pair, ["stream" | "str" | "s", "add" | "create"]));
    let usual = (!words.contains(&"--replicas") && !words.contains(&"--config")).then_some(1);
    let topic = Topic { copies: number(words, "--replicas").or(usual), in_sync: None };
    (adds && words.iter().any(|word| word.contains("nats"))).then_some(topic)
}

fn has_jetstream(config: &Config) -> bool {
    config.has_flag(&["-js", "--js", "-jetstream", "--jetstream"]) || config.told().contains("jetstream")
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
    match flag(&config, &["config", "c"]) {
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
        && file(&config).is_none_or(|text| !text.contains("cluster"))
        && flag(&config, &["cluster", "routes"]).is_none()
    {
        for (names, value) in [
            (&["server_name", "name", "n"][..], seat.host().to_owned()),
            (&["cluster_name"], "hogwash".to_owned()),
            (&["cluster"], "nats://0.0.0.0:6222".to_owned()),
            (&["routes"], seat.list(|_, host| format!("nats://{host}:6222"))),
        ] {
            if flag(&config, names).is_none() {
                launch.add_flag(&format!("--{}", names[0]), &value);
            }
        }
    }
    Ok(launch)
}
