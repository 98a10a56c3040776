//! What the configuration of a server asks of its clients: TLS, a certificate, and a login.

use super::{Config, Instance};
use crate::command::Target;
use sim::plan::NodePlan;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

/// 1 January 2026, when the clocks of a run start by default.
const START_S: i64 = 1_767_225_600;

/// See [the module](self). Paths are those of the container.
#[derive(Clone, Default)]
pub(crate) struct Security {
    pub(crate) is_tls: bool,
    /// Whether a server that usually greets in plain text makes its handshake first.
    pub(crate) is_handshake_first: bool,
    /// Whether clients must show a certificate.
    pub(crate) needs_certificate: bool,
    /// The files that the server needs for TLS and logins, its own certificate first.
    pub(crate) files: Vec<String>,
    /// The one of them that is a keystore of Java, with its password and that of its key.
    pub(crate) keystore: Option<[String; 3]>,
    /// The mechanism of SASL; empty for none.
    pub(crate) mechanism: String,
    /// A user and its password, or only a token.
    pub(crate) user: String,
    pub(crate) password: String,
    pub(crate) virtual_host: Option<String>,
}

impl Security {
    /// The texts of its files, and then of the others in their folders, where a client's certificate often is.
    ///
    /// # Errors
    /// If its keystore can't be read.
    pub(crate) fn pems(&self, config: &Config) -> Result<Vec<String>, String> {
        let folders = self.files.iter().filter_map(|file| Some(format!("{}/*", file.rsplit_once('/')?.0)));
        let folders = Vec::from_iter(folders);
        let beside = config.files(&Vec::from_iter(folders.iter().map(String::as_str)));
        let texts = self.files.iter().chain(&beside).filter_map(|path| config.read(path));
        let of_keystore = self.keystore.as_ref().and_then(|[path, store, key]| {
            let exported = export(&config.host_file(path)?, [store, key]);
            Some(exported.map_err(|why| format!("the keystore {path} can't be read: {why}")))
        });
        Ok(of_keystore.transpose()?.into_iter().chain(texts).collect())
    }
}

impl Instance {
    pub(crate) fn security(&self) -> Security {
        (self.product.security)(&self.config)
    }

    /// The texts of the files for TLS that `node` has by a plan's `settings`, with its own certificate first.
    pub fn certificates_of(settings: &BTreeMap<String, String>, node: &NodePlan) -> Vec<String> {
        let key = |key: &str| settings.get(&format!("{}.{key}", node.role)).map_or("", String::as_str);
        let instance = Self::clustered_in_role(key).or_else(|| Self::of_role(settings, &node.role));
        let pems = instance.and_then(|Self { product, config }| {
            let config = config.on(&Target { node: &node.name, role: &node.role });
            (product.security)(&config).pems(&config).ok()
        });
        pems.unwrap_or_default()
    }

    /// The certificates, keys and files of logins that its configuration names, and that it lacks.
    pub fn missing_secrets(&self) -> Vec<String> {
        // A script may make them.
        let is_made = self.config.script().is_some();
        let has = |path: &String| self.config.read(path).is_some() || self.config.host_file(path).is_some();
        self.security().files.into_iter().filter(|path| !is_made && !has(path)).collect()
    }

    /// A date on which its certificates are valid, if they aren't yet when runs usually start.
    pub fn start_date(&self) -> Option<String> {
        let pems = self.security().pems(&self.config).ok()?;
        let from_s = pems.iter().filter_map(|pem| Some(outside::certificates::validity(pem)?.0)).max()?;
        // Clocks differ a little.
        let date = jiff::Timestamp::from_second(from_s + 3600).ok().filter(|_| from_s > START_S)?;
        Some(date.strftime("%Y-%m-%dT%H:%M:%S").to_string())
    }
}

/// The key and the certificates of a `keystore`, in PEM. Only Java reads all its formats.
fn export(keystore: &Path, [store, key]: [&String; 2]) -> Result<String, String> {
    static KNOWN: Mutex<BTreeMap<(PathBuf, String), Result<String, String>>> = Mutex::new(BTreeMap::new());
    let run = |program: &str, words: &str, file: &Path, folder: &Path| {
        let mut command = Command::new(program);
        command.args(words.split(' ')).arg(file).current_dir(folder).env("STORE", store).env("KEY", key);
        let output = command.output().map_err(|_| crate::packages::missing(program))?;
        let [text, error] =
            [output.stdout, output.stderr].map(|it| String::from_utf8_lossy(&it).into_owned());
        let why = || text.lines().chain(error.lines().rev()).next().unwrap_or_default().to_owned();
        if output.status.success() { Ok(text.clone()) } else { Err(why()) }
    };
    let convert = || {
        let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
        let whole = keystore.canonicalize().map_err(|error| error.to_string())?;
        let import = "-importkeystore -noprompt -srcstorepass:env STORE -deststorepass temporary -deststoretype PKCS12 \
            -destkeystore own.p12 -destkeypass temporary";
        let listed = run(
            "keytool",
            "-J-Duser.language=en -list -storepass:env STORE -keystore",
            &whole,
            folder.path(),
        )?;
        let entry = listed.lines().find(|line| line.contains("PrivateKeyEntry")).ok_or("it has no key")?;
        let alias = entry.split(',').next().unwrap_or_default();
        let import = format!("{import} -srcalias {alias} -srckeypass:env KEY -srckeystore");
        run("keytool", &import, &whole, folder.path())?;
        run("openssl", "pkcs12 -nodes -passin pass:temporary -in", Path::new("own.p12"), folder.path())
    };
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    known.entry((keystore.to_owned(), format!("{store} {key}"))).or_insert_with(convert).clone()
}
