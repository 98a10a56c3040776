//! Finds the login for a registry as Docker's client does: in a credential helper if one is configured, and otherwise in `auths`.

use docker_credential::{CredentialRetrievalError, DockerCredential};
use images::DOCKER_HUB;
use serde_json::{Value, json};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The user that goes with an identity token in Azure's registry, which gives them out.
const TOKEN_USER: &str = "00000000-0000-0000-0000-000000000000";
/// The user by which a helper marks an identity token.
const HELPER_TOKEN_USER: &str = "<token>";
/// A helper's answer for a registry that it has no login for.
const NOT_FOUND: &str = "credentials not found in native keychain";
const MESSAGE_CHARS_MAX: usize = 300;

pub(crate) struct Login {
    pub(crate) user: String,
    pub(crate) password: String,
}

/// What `docker login` or `podman login` has stored for a host.
#[derive(Default)]
pub(crate) struct Stored {
    pub(crate) login: Option<Login>,
    /// The first helper or file that failed. Public images need no login, so it is only reported once a request is refused.
    pub(crate) failure: Option<String>,
}

impl Stored {
    pub(crate) fn of(host: &str) -> Self {
        let mut stored = Self::default();
        let docker_key = if host == DOCKER_HUB { "https://index.docker.io/v1/" } else { host };
        for (file, key) in [(docker_folder().join("config.json"), docker_key), (podman_file(), host)] {
            if stored.login.is_none() {
                stored.login = stored.in_file(&file, key);
            }
        }
        stored
    }

    fn in_file(&mut self, file: &Path, key: &str) -> Option<Login> {
        let unreadable = |cause: String| format!("`{}` can't be read: {cause}", file.display());
        let config = self.note(read(file).map_err(unreadable))?;
        // An empty name in `credHelpers` exempts a registry from `credsStore`.
        let helper = config["credHelpers"][key].as_str().or(config["credsStore"].as_str());
        // Only a helper that fails leaves the choice to `auths`.
        let answer = helper.filter(|name| !name.is_empty()).and_then(|name| self.note(ask(name, key)));
        answer.or_else(|| self.note(in_auths(&config, key).map_err(unreadable)))?
    }

    fn note<T>(&mut self, result: Result<T, String>) -> Option<T> {
        result.map_err(|failure| self.failure.get_or_insert(failure)).ok()
    }
}

fn home() -> PathBuf {
    std::env::home_dir().unwrap_or_else(|| "/".into())
}

fn variable(name: &str) -> Option<PathBuf> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
}

/// The folder with the settings of Docker's client.
pub(crate) fn docker_folder() -> PathBuf {
    variable("DOCKER_CONFIG").unwrap_or_else(|| home().join(".docker"))
}

/// See containers-auth.json(5).
fn podman_file() -> PathBuf {
    const FILE: &str = "containers/auth.json";
    let until_reboot =
        variable("XDG_RUNTIME_DIR").map(|folder| folder.join(FILE)).filter(|file| file.exists());
    let lasting = || variable("XDG_CONFIG_HOME").unwrap_or_else(|| home().join(".config")).join(FILE);
    variable("REGISTRY_AUTH_FILE").or(until_reboot).unwrap_or_else(lasting)
}

/// A missing or empty file has no settings.
fn read(file: &Path) -> Result<Value, String> {
    match std::fs::read(file) {
        Ok(text) if text.trim_ascii().is_empty() => Ok(Value::Null),
        Ok(text) => serde_json::from_slice(&text).map_err(|error| error.to_string()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Value::Null),
        Err(error) => Err(error.to_string()),
    }
}

fn in_auths(config: &Value, key: &str) -> Result<Option<Login>, String> {
    let mut auths = config["auths"].as_object().cloned().unwrap_or_default();
    // Docker treats an empty field as a missing one.
    for entry in auths.values_mut().filter_map(Value::as_object_mut) {
        entry.retain(|_, value| *value != "");
    }
    let only_auths = json!({ "auths": auths }).to_string();
    match docker_credential::get_credential_from_reader(only_auths.as_bytes(), key) {
        Ok(DockerCredential::UsernamePassword(user, password)) => Ok(Some(Login { user, password })),
        Ok(DockerCredential::IdentityToken(password)) => {
            Ok(Some(Login { user: TOKEN_USER.to_owned(), password }))
        }
        Err(CredentialRetrievalError::NoCredentialConfigured) => Ok(None),
        Err(_) => Err("an entry of `auths` is malformed".to_owned()),
    }
}

/// Runs a credential helper (the protocol of docker-credential-helpers).
fn ask(helper: &str, key: &str) -> Result<Option<Login>, String> {
    let program = format!("docker-credential-{helper}");
    let mut command = Command::new(&program);
    command.arg("get").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let output = command.spawn().and_then(|mut child| {
        // A helper may fail before it reads, and its message says more than the broken pipe.
        let _ = child.stdin.take().map(|mut input| input.write_all(key.as_bytes()));
        child.wait_with_output()
    });
    let output = output.map_err(|error| match error.kind() {
        ErrorKind::NotFound => format!("`{program}` isn't on the PATH"),
        _ => format!("`{program}` can't be run: {error}"),
    })?;
    if !output.status.success() {
        if output.stdout.trim_ascii() == NOT_FOUND.as_bytes() {
            return Ok(None);
        }
        let message = one_line(&[output.stdout, output.stderr].join(&b' '));
        let message = if message.is_empty() { output.status.to_string() } else { message };
        return Err(format!("`{program}` fails: {message}"));
    }
    // The answer has a secret, so no error quotes it.
    let answer: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let password =
        answer["Secret"].as_str().ok_or_else(|| format!("`{program}` gives a malformed answer"))?;
    let user = answer["Username"].as_str().unwrap_or_default();
    let user = if user == HELPER_TOKEN_USER { TOKEN_USER } else { user };
    Ok((!password.is_empty()).then(|| Login { user: user.to_owned(), password: password.to_owned() }))
}

fn one_line(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(text).replace(char::is_control, " ");
    Vec::from_iter(text.split_whitespace()).join(" ").chars().take(MESSAGE_CHARS_MAX).collect()
}
