//! Gives the built-in clients the TLS and the login that their servers ask for.

use crate::command::Target;
use crate::known_products::{Config, Instance, Product, Security};
use clients::access::{self, Access, CERTIFICATE, SASL, TLS};
use sim::stack::{CannotRun, Deployment, RUN, listed_roles};

/// The clients whose protocols ask for TLS within a connection.
const WITHOUT_TLS: [&str; 2] = ["postgres", "mysql"];

/// The configuration of the first node that clients talk to, and what it asks of them.
fn first_target(deployment: &Deployment) -> Option<(Config, Security)> {
    let named =
        listed_roles(deployment.setting("workload.target")).next().and_then(|one| one.split(':').next());
    let is_target = |role: &str| named.is_none_or(|named| named.is_empty() || named == role);
    let mut programs = deployment.nodes.iter().filter(|node| deployment.program(&node.role, RUN).is_some());
    let node = programs.find(|node| is_target(&node.role))?;
    let key = |key: &str| deployment.program(&node.role, key).unwrap_or_default();
    let config = Config::of_role(key).on(&Target { node: &node.name, role: &node.role });
    let of_role = || Product::of_role(key).or_else(|| Product::of_program(config.command.first()?));
    let product = Instance::clustered(config.clone()).map(|instance| instance.product).or_else(of_role);
    let product = product.filter(|product| deployment.workload().product() == Some(product.row));
    let security = product.map(|product| Instance { product, config: config.clone() }.security());
    Some((config, security.unwrap_or_default()))
}

fn of(deployment: &Deployment) -> Result<Access, String> {
    let (workload, setting) = (deployment.workload(), |name: &str| deployment.setting(name));
    let is_built_in = workload.has_own_data() || workload.work == sim::description::Work::Pages;
    let (config, mut security) = is_built_in.then(|| first_target(deployment)).flatten().unwrap_or_default();
    let named = Vec::from_iter(setting(CERTIFICATE).split_whitespace());
    let is_asked = setting(TLS) == "true" || !named.is_empty();
    if is_asked && (!is_built_in || WITHOUT_TLS.contains(&workload.name) || setting(TLS) == "false") {
        return Err(format!("the client `{}` has no TLS here", workload.name));
    }
    let mut tls = None;
    if is_asked || security.is_tls && setting(TLS) != "false" {
        if !setting("workload.beside").is_empty() {
            return Err("clients with TLS can't use the stores of `workload.beside`".to_owned());
        }
        let read = |path: &&str| {
            config.read(path).ok_or(format!("the first target has no file {path} for `{CERTIFICATE}`"))
        };
        let pems = match named.is_empty() && security.needs_certificate {
            true => security.pems(&config)?,
            false => named.iter().map(read).collect::<Result<_, _>>()?,
        };
        let (own, has_certificate) = outside::client::config(&pems);
        if !has_certificate && (security.needs_certificate || !named.is_empty()) {
            return Err(format!(
                "clients need a certificate, and none that they may use is there with its key: mount both in the first target, and name them in `{CERTIFICATE}`"
            ));
        }
        tls = Some(own);
    }
    if !setting("workload.password").is_empty() {
        (security.user, security.password) =
            (setting("workload.user").to_owned(), setting("workload.password").to_owned());
    }
    let Security { is_handshake_first, mechanism, user, password, virtual_host, .. } = security;
    let mechanism = if setting(SASL) == "auto" { mechanism } else { setting(SASL).to_ascii_uppercase() };
    if !mechanism.is_empty() && password.is_empty() {
        return Err(format!(
            "clients must log in by {mechanism}, and no file names a user: set `workload.user` and `workload.password`"
        ));
    }
    Ok(Access { tls, is_handshake_first, mechanism, user, password, virtual_host })
}

/// Checks that the clients can get in. It also reads the keystores, which no simulation could.
pub(crate) fn check(deployment: &Deployment) -> Result<(), CannotRun> {
    of(deployment).map(drop).map_err(|reason| CannotRun { program: "the clients".to_owned(), reason })
}

/// Gives the clients of this world their access.
pub(crate) fn install(deployment: &Deployment) {
    access::install(|| of(deployment).unwrap_or_default());
}
