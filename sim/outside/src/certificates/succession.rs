//! Whether the clients that verify a server's certificate also take its successor. Clients don't change with their servers.

use super::{items, seconds};
use crate::tls::provider;
use rustls::RootCertStore;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

/// In DER, the ID of the extension with a certificate's hosts.
const HOSTS: &[u8] = &[6, 3, 0x55, 0x1d, 0x11];
/// The tags of a version, of the extensions, of a host name and of an address (RFC 5280, 4.1 and 4.2.1.6).
const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;
const DNS_NAME: u8 = 0x82;
const ADDRESS: u8 = 0x87;

/// What clients make of a new certificate. Each text is a sentence about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Succession {
    /// They take it, or it is the old one.
    Taken,
    /// They refuse it.
    Refused(String),
    /// That depends on what they trust, or on the names that they use, which no file says.
    Unknown(String),
}

struct Certificate {
    der: CertificateDer<'static>,
    issuer: Vec<u8>,
    subject: Vec<u8>,
    key: Vec<u8>,
    hosts: BTreeSet<String>,
    /// In seconds since 1970.
    from_s: i64,
    until_s: i64,
}

/// The content of an item in DER.
fn content(der: &[u8]) -> Option<Vec<u8>> {
    Some(yasna::parse_der(der, |item| item.read_tagged_der()).ok()?.value().to_vec())
}

fn host(name: &[u8]) -> Option<String> {
    let bytes = content(name)?;
    match *name.first()? {
        DNS_NAME => Some(String::from_utf8(bytes).ok()?.to_ascii_lowercase()),
        ADDRESS if bytes.len() == 4 => Some(IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?).to_string()),
        ADDRESS => Some(IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?).to_string()),
        _ => None,
    }
}

impl Certificate {
    fn read(der: CertificateDer<'static>) -> Option<Self> {
        let mut fields = items(items(&der)?.first()?)?;
        fields.retain(|field| field.first() != Some(&VERSION));
        let [_, _, issuer, validity, subject, key, rest @ ..] = &fields[..] else { return None };
        let extensions = rest.iter().find(|field| field.first() == Some(&EXTENSIONS));
        let extensions = extensions.and_then(|field| items(&content(field)?)).unwrap_or_default();
        let mut extensions = extensions.iter().filter_map(|extension| items(extension));
        let hosts = extensions.find(|parts| parts.first().is_some_and(|id| id == HOSTS));
        let hosts = hosts.and_then(|parts| items(&content(parts.last()?)?)).unwrap_or_default();
        let times = items(validity)?;
        Some(Self {
            issuer: issuer.clone(),
            subject: subject.clone(),
            key: key.clone(),
            hosts: hosts.iter().filter_map(|name| host(name)).collect(),
            from_s: seconds(times.first()?)?,
            until_s: seconds(times.last()?)?,
            der,
        })
    }

    fn is_self_signed(&self) -> bool {
        self.issuer == self.subject
    }

    fn covers(&self, host: &str) -> bool {
        let wildcard = host.split_once('.').map(|(_, domain)| format!("*.{domain}"));
        self.hosts.contains(host) || wildcard.is_some_and(|wildcard| self.hosts.contains(&wildcard))
    }
}

fn all_in(pem: &str) -> Vec<Certificate> {
    CertificateDer::pem_slice_iter(pem.as_bytes()).flatten().filter_map(Certificate::read).collect()
}

/// The server's own certificate and those that it sends along: the first of `pems` that has any.
fn chain(pems: &[String]) -> Vec<Certificate> {
    pems.iter().map(|pem| all_in(pem)).find(|chain| !chain.is_empty()).unwrap_or_default()
}

/// Why a client that trusts these `authorities` refuses the issuer of `chain` at the time `at_s`.
fn refusal<'a>(
    chain: &[Certificate],
    authorities: impl Iterator<Item = &'a Certificate>,
    at_s: i64,
) -> Option<rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities.map(|authority| authority.der.clone()));
    let others = Vec::from_iter(chain[1..].iter().map(|other| other.der.clone()));
    let at = UnixTime::since_unix_epoch(Duration::from_secs(at_s.unsigned_abs()));
    let algorithms = provider().signature_verification_algorithms.all;
    let verify = |own| verify_server_cert_signed_by_trust_anchor(&own, &roots, &others, at, algorithms);
    ParsedCertificate::try_from(&chain[0].der).and_then(verify).err()
}

/// Whether the first certificate in `pem` is one for any of these `hosts`.
pub fn is_for(pem: &str, hosts: &[String]) -> bool {
    all_in(pem).first().is_some_and(|own| hosts.iter().any(|host| own.covers(&host.to_ascii_lowercase())))
}

impl Succession {
    /// That from the `old` texts of a server's files to the `new` ones, each with its own certificate first. Clients in its
    /// network reach it as `hosts`, and it is at least `earliest_s` seconds since 1970.
    pub fn of([old, new]: [&[String]; 2], hosts: &[String], earliest_s: i64) -> Self {
        let (before, after) = (chain(old), chain(new));
        let (Some(last), Some(next)) = (before.first(), after.first()) else { return Self::Taken };
        if before.iter().map(|one| &one.der).eq(after.iter().map(|one| &one.der)) {
            return Self::Taken;
        }
        let at_s = earliest_s.max(last.from_s).max(next.from_s);
        let dropped = Vec::from_iter(last.hosts.iter().filter(|host| !next.covers(host)));
        let mut hosts = hosts.iter().map(|host| host.to_ascii_lowercase());
        let used = hosts.find(|host| last.covers(host) && !next.covers(host));
        let is_lost = dropped.len() == last.hosts.len();
        if let Some(host) = used.as_ref().or(dropped.first().copied().filter(|_| is_lost)) {
            return Self::Refused(format!(
                "the new certificate isn't valid for `{host}`, as the old one was"
            ));
        } else if next.until_s < at_s {
            return Self::Refused("the new certificate has expired".to_owned());
        }
        let known = Vec::from_iter(old.iter().flat_map(|pem| all_in(pem)).filter(|one| one.der != last.der));
        match (Self::of_issuer([&before, &after], &known, at_s), dropped.first()) {
            (Self::Taken, Some(host)) => {
                Self::Unknown(format!("the new certificate lacks `{host}`, which clients elsewhere may use"))
            }
            (Self::Taken, None) if last.hosts.is_empty() => Self::Unknown(
                "the old certificate has no `subjectAltName`, so hogwash can't verify it".to_owned(),
            ),
            (succession, _) => succession,
        }
    }

    /// The same for only the issuers of two chains. The old version's files have the `known` certificates.
    fn of_issuer([before, after]: [&[Certificate]; 2], known: &[Certificate], at_s: i64) -> Self {
        let (last, next) = (&before[0], &after[0]);
        let roots = || known.iter().filter(|one| one.is_self_signed());
        let unknown = |why: &str| Self::Unknown(why.to_owned());
        if last.is_self_signed()
            && next.is_self_signed()
            && (&last.subject, &last.key) == (&next.subject, &next.key)
        {
            return Self::Taken;
        }
        match refusal(after, roots(), at_s) {
            None => Self::Taken,
            Some(_) if last.is_self_signed() => {
                unknown("clients that trust only the old, self-signed certificate refuse the new one")
            }
            Some(why) if refusal(before, roots(), at_s.min(last.until_s)).is_none() => Self::Refused(
                format!("the old version's authority doesn't vouch for the new certificate: {why}"),
            ),
            Some(_) if refusal(after, known.iter(), at_s).is_none() && after.len() >= before.len() => {
                Self::Taken
            }
            Some(_) => unknown("no file has an authority of both the old certificate and the new one"),
        }
    }
}
