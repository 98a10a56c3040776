//! Redis' protocol (RESP2): <https://redis.io/docs/latest/develop/reference/protocol-spec/>, and redirections of a cluster:
//! <https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#redirection-and-resharding>.

use super::leader::Leader;
use super::leader::{Replica, Standing};
use super::settings::{Endpoint, Settings};
use super::wire::{Wire, strange};
use super::{About, Speak, Trouble};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::io;

pub(super) const ABOUT: About = About {
    has_one_writer: true,
    leader: Some(Leader::asked_anywhere::<Connection>()),
    health: Some(|settings, member| Box::pin(health(settings, member))),
    ..About::plain("redis", 6379)
};

impl super::Operate for Connection {}

#[derive(Debug)]
pub(super) struct Connection {
    wire: Wire,
    pub(super) node: String,
    password: String,
    /// Prefix of keys, apart from those of the service.
    prefix: &'static str,
    /// Whether another node may be the primary.
    has_others: bool,
    /// Connections to nodes to which a cluster redirected.
    others: BTreeMap<Endpoint, Wire>,
    /// The one of them that has answered the last command.
    pub(super) redirected: Option<Endpoint>,
}

/// Errors without an effect, which can be retried later or on another node.
const LATER: [&str; 10] = [
    "BUSY",
    "CLUSTERDOWN",
    "LOADING",
    "MASTERDOWN",
    "MISCONF",
    "NOREPLICAS",
    "OOM",
    "READONLY",
    "TRYAGAIN",
    "UNKILLABLE",
];
/// Redirections that are followed for one command.
const REDIRECTIONS_MOST: usize = 5;

thread_local! {
    /// Whether a node has sent the question for its role to another, as the followers of Raft do. Each world has its own thread.
    static HAS_ONE_LEADER: Cell<bool> = const { Cell::new(false) };
}

/// The values of an answer, without their nesting, or the server's error.
type Answer = Result<Values, String>;
pub(super) type Values = Vec<Option<String>>;

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let password = settings.login.password.clone();
        let wire = connect(endpoint, &password).await?;
        let prefix = if settings.is_beside { "hogwash:" } else { "" };
        let (node, has_others) = (endpoint.node.clone(), settings.targets.len() > 1);
        Ok(Self { wire, node, password, prefix, has_others, others: BTreeMap::new(), redirected: None })
    }

    async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
        let key = format!("{}{key}", self.prefix);
        // Such a leader may pass `ROLE` through its log, which would make a stale read wait for the quorum.
        if is_local || !self.has_others || HAS_ONE_LEADER.get() {
            return self.follow(&["GET", &key]).await;
        }
        let [role, value] = ask_two(&mut self.wire, [&["ROLE"], &["GET", &key]]).await?;
        HAS_ONE_LEADER.set(HAS_ONE_LEADER.get() || role.as_ref().is_err_and(|error| is_redirection(error)));
        match (role.map(first), value.map(first)) {
            // In a cluster, another node has the key.
            (_, Err(error)) if is_redirection(&error) => self.follow(&["GET", &key]).await,
            (Err(error), value) if is_unknown_command(&error) => value.map_err(trouble),
            (Err(error), _) | (_, Err(error)) => Err(trouble(error)),
            (Ok(Some(role)), _) if !takes_writes(&role) => {
                Err(Trouble::unavailable(format!("it is a {role}")))
            }
            (_, Ok(value)) => Ok(value),
        }
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        self.follow(&["SET", &format!("{}{key}", self.prefix), value]).await.map(drop)
    }

    /// Without a password, Redis only accepts local clients, unless a local client changes that.
    async fn admit(&mut self) -> Result<(), Trouble> {
        self.follow(&["CONFIG", "SET", "protected-mode", "no"]).await.map(drop)
    }

    fn is_idle(&mut self) -> bool {
        self.wire.is_idle()
    }
}

impl Replica for Connection {
    async fn connect(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Self::open(settings, endpoint).await
    }

    async fn standing(&mut self) -> Result<Standing, Trouble> {
        let mut answer = ask_one(&mut self.wire, &["ROLE"]).await?;
        if answer.as_ref().is_err_and(|error| is_unknown_command(error)) {
            // Followers may serve reads, but no write.
            answer = ask_one(&mut self.wire, &["DEL", "hogwash:role"]).await?;
        }
        if answer.as_ref().is_err_and(|error| is_redirection(error)) {
            HAS_ONE_LEADER.set(true);
            return Ok(Standing::Follows);
        }
        // A primary answers with its offset, and then with its replicas.
        Ok(match &answer.map_err(trouble)?[..] {
            [Some(role), ..] if !takes_writes(role) => Standing::Follows,
            [_, _, _, ..] => Standing::Leads,
            _ if HAS_ONE_LEADER.get() => Standing::Leads,
            _ => Standing::Alone,
        })
    }
}

impl Connection {
    /// The first value of [`Connection::values`].
    pub(super) async fn follow(&mut self, command: &[&str]) -> Result<Option<String>, Trouble> {
        self.values(command).await.map(first)
    }

    /// Sends `command` to the node that has its key.
    pub(super) async fn values(&mut self, command: &[&str]) -> Result<Values, Trouble> {
        let mut answer = ask_one(&mut self.wire, command).await?;
        self.redirected = None;
        for _ in 0..REDIRECTIONS_MOST {
            let Some((endpoint, is_asking)) = answer.as_ref().err().and_then(|error| self.elsewhere(error))
            else {
                break;
            };
            // A connection may have ended since the last redirection.
            let kept = self.others.remove(&endpoint).and_then(|mut wire| wire.is_idle().then_some(wire));
            let mut wire = match kept {
                Some(wire) => wire,
                None => connect(&endpoint, &self.password).await?,
            };
            let asking: &[&[&str]] = if is_asking { &[&["ASKING"], command] } else { &[command] };
            answer = ask(&mut wire, asking).await?.pop().unwrap_or(Ok(Vec::new()));
            // A redirection may have any of a node's names.
            let node = wire.peer().map_or_else(|| endpoint.node.clone(), |address| address.to_string());
            self.redirected = answer.is_ok().then_some(Endpoint { node, port: endpoint.port });
            self.others.insert(endpoint, wire);
        }
        answer.map_err(trouble)
    }

    /// The node that `MOVED 3999 10.0.0.2:6379` or `ASK …` names, and whether it is only to be asked. Without a host, it is this
    /// one.
    fn elsewhere(&self, error: &str) -> Option<(Endpoint, bool)> {
        let mut words = error.split_whitespace();
        let is_asking = match words.next()? {
            "MOVED" => false,
            "ASK" => true,
            _ => return None,
        };
        let (node, port) = words.nth(1)?.rsplit_once(':')?;
        let node = if node.is_empty() { self.node.clone() } else { node.to_owned() };
        Some((Endpoint { node, port: port.parse().ok()? }, is_asking))
    }
}

/// `endpoint` with its node's name in place of its address.
pub(super) fn named(endpoint: Endpoint) -> Endpoint {
    #[cfg(not(live))]
    if let Some(index) = endpoint.node.parse().ok().and_then(sim::net::overlay::node_at)
        && let Some(node) = sim::control::node_names().into_iter().nth(index.0 as usize)
    {
        return Endpoint { node, ..endpoint };
    }
    endpoint
}

/// A replica is healthy once it has its primary's data.
async fn health(settings: &Settings, member: &Endpoint) -> Result<(), Trouble> {
    match &Connection::open(settings, member).await?.values(&["ROLE"]).await?[..] {
        [Some(role), _, _, Some(state), _] if role == "slave" && state != "connected" => {
            Err(Trouble::unavailable(format!("its link to the primary is in the state `{state}`")))
        }
        _ => Ok(()),
    }
}

async fn connect(endpoint: &Endpoint, password: &str) -> Result<Wire, Trouble> {
    let mut wire = Wire::connect(endpoint).await.map_err(Trouble::unavailable)?;
    if !password.is_empty() {
        ask_one(&mut wire, &["AUTH", password]).await?.map_err(trouble)?;
    }
    Ok(wire)
}

async fn ask_one(wire: &mut Wire, command: &[&str]) -> Result<Answer, Trouble> {
    Ok(ask(wire, &[command]).await?.pop().unwrap_or(Ok(Vec::new())))
}

async fn ask_two(wire: &mut Wire, commands: [&[&str]; 2]) -> Result<[Answer; 2], Trouble> {
    let mut answers = ask(wire, &commands).await?;
    let last = answers.pop().unwrap_or(Ok(Vec::new()));
    Ok([answers.pop().unwrap_or(Ok(Vec::new())), last])
}

/// Sends `commands` together, and returns their answers.
async fn ask(wire: &mut Wire, commands: &[&[&str]]) -> Result<Vec<Answer>, Trouble> {
    let bytes: Vec<u8> = commands.iter().flat_map(|words| encode(words)).collect();
    wire.send(bytes).await.map_err(Trouble::unknown)?;
    let mut answers = Vec::new();
    for _ in commands {
        answers.push(answer(wire).await.map_err(Trouble::unknown)?);
    }
    Ok(answers)
}

fn first(values: Values) -> Option<String> {
    values.into_iter().next().flatten()
}

async fn answer(wire: &mut Wire) -> io::Result<Answer> {
    let (mut values, mut left) = (Vec::new(), 1_u64);
    while left > 0 {
        left -= 1;
        let line = wire.line().await?;
        let strange = || strange("answer of Redis", &line);
        let (kind, rest) = line.split_at_checked(1).ok_or_else(strange)?;
        let value = match kind {
            "+" | ":" => Ok(Some(rest.to_owned())),
            "-" => Err(rest.to_owned()),
            "$" | "*" if rest == "-1" => Ok(None),
            "$" => {
                let length = rest.parse::<usize>().map_err(|_| strange())?;
                let mut text = wire.exactly(length.saturating_add(2)).await?;
                text.truncate(length);
                Ok(Some(String::from_utf8_lossy(&text).into_owned()))
            }
            "*" => {
                left = left.saturating_add(rest.parse().map_err(|_| strange())?);
                continue;
            }
            _ => return Err(strange()),
        };
        values.push(value);
    }
    Ok(values.into_iter().collect())
}

fn encode(words: &[&str]) -> Vec<u8> {
    let head = format!("*{}\r\n", words.len());
    let words = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len()));
    std::iter::once(head).chain(words).collect::<String>().into_bytes()
}

/// Whether a node with this answer to `ROLE` is a primary. A server with several has its own word for them.
fn takes_writes(role: &str) -> bool {
    !["slave", "replica", "sentinel"].contains(&role)
}

fn is_redirection(error: &str) -> bool {
    error.starts_with("MOVED ") || error.starts_with("ASK ")
}

fn is_unknown_command(error: &str) -> bool {
    error.trim_start_matches("ERR ").starts_with("unknown command")
}

fn trouble(error: String) -> Trouble {
    let code = error.split_whitespace().next().unwrap_or_default();
    match code {
        code if LATER.contains(&code) => Trouble::unavailable(error),
        // A cluster that moves its keys around.
        "MOVED" | "ASK" => Trouble::unavailable(error),
        _ if error.starts_with("ERR max number of clients") => Trouble::unavailable(error),
        "NOAUTH" | "WRONGPASS" => Trouble::refused(401, error),
        "DENIED" | "-DENIED" | "NOPERM" => Trouble::refused(403, error),
        "WRONGTYPE" | "CROSSSLOT" => Trouble::refused(500, error),
        _ if is_unknown_command(&error) => Trouble::refused(500, error),
        // A proxy also reports that the server behind it didn't answer.
        _ => Trouble::unknown(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_that_rule_out_an_effect_say_that_there_was_none() {
        let of = |error: &str| trouble(error.to_owned());
        assert!(matches!(of("ERR max number of clients reached"), Trouble::Unavailable(_)));
        assert!(matches!(of("CLUSTERDOWN The cluster is down"), Trouble::Unavailable(_)));
        assert!(matches!(of("NOAUTH Authentication required."), Trouble::Refused { status: 401, .. }));
        assert!(matches!(of("ERR Connection timed out"), Trouble::Unknown(_)));
    }
}
