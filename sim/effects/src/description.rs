//! Finds out which operations an application has, and reads the secrets of a recording anew in each run.

use crate::Unlearned;
use crate::app::App;
use crate::command::EXCHANGES_MAX;
use crate::settings::{self, DESCRIPTION, EXPLORE_REQUESTS, Settings, TRAFFIC};
use sim::stack::Deployment;
use std::borrow::Cow;
use users::{Api, Request, Response, Transport};

/// The operations of the team's command or file, or else of the description that the application serves.
pub(crate) async fn api(app: &App) -> Result<Api, Unlearned> {
    let mut api = match given(app, EXCHANGES_MAX).await.map_err(Unlearned::Unusable)? {
        Some(api) => api,
        None => {
            let path = Some(app.settings.openapi.as_str()).filter(|path| !path.is_empty());
            let served = Api::discover(&WithHeaders(app), path).await.ok_or(Unlearned::NoDescription)?;
            served.map_err(|error| Unlearned::Unusable(error.to_string()))?
        }
    };
    api.limit_exploring(usize::try_from(app.deployment.number(EXPLORE_REQUESTS)).unwrap_or(usize::MAX));
    app.recording.replace(Some(api.clone()));
    Ok(api)
}

/// The operations of the team's file, or of the first `count` requests of its command.
async fn given(app: &App, count: usize) -> Result<Option<Api>, String> {
    let api = read(app, count).await?;
    // The application may log them. Plain words stay, since they may be part of a path too.
    for secret in api.iter().flat_map(Api::secrets) {
        sim::node::with_mask(|mask| mask.add("recording", secret, false));
    }
    Ok(api)
}

async fn read(app: &App, count: usize) -> Result<Option<Api>, String> {
    let Some(ran) = app.run(TRAFFIC, count).await else { return of_file(&app.deployment) };
    let (command, ports) = (app.deployment.setting(TRAFFIC), &app.settings.local_ports);
    // Its own assertions may fail: it is the load, not the judge.
    Api::from_exchanges(&ran.exchanges).map(Some).map_err(|error| match ran.failure {
        Some(failure) => failure,
        None if ran.exchanges.is_empty() => {
            let ports = ports.iter().map(u16::to_string).collect::<Vec<_>>().join(" or ");
            format!("`{command}` sends no request: let it use plain HTTP to localhost, at port {ports}")
        }
        None => format!("`{command}`: {error}"),
    })
}

/// The operations in the team's file, if it has one.
pub(crate) fn of_file(deployment: &Deployment) -> Result<Option<Api>, String> {
    let path = deployment.setting(DESCRIPTION);
    let read = |text: String| Api::from_file(path, &text, &|other| settings::text_of(other).ok());
    settings::file(deployment, DESCRIPTION)?
        .map(read)
        .transpose()
        .map_err(|error| format!("`{path}`: {error}"))
}

/// Checks that the HAR file from which `api` was learned still has the secrets that it needs.
pub(crate) fn check_secrets(deployment: &Deployment, api: &Api) -> Result<(), String> {
    let account = Settings::account(deployment);
    let missing = api.missing_secrets(&account);
    if missing.is_empty() || !deployment.setting(TRAFFIC).trim().is_empty() {
        return Ok(());
    }
    let why = match of_file(deployment) {
        Ok(Some(recording)) if api.with_secrets_of(&recording).missing_secrets(&account).is_empty() => {
            return Ok(());
        }
        Ok(_) => format!("`{}` has none", deployment.setting(DESCRIPTION)),
        Err(why) => why,
    };
    Err(format!(
        "plans don't store the recorded {}, and {why}; put the recording back",
        missing.join(" and ")
    ))
}

impl App {
    /// `api` with the secrets of its recording. The first call of a run also lets the team's command make what `api` relies on.
    pub(crate) async fn recalled<'a>(&self, api: &'a Api) -> Result<Cow<'a, Api>, String> {
        let lacks_secrets = !api.missing_secrets(&self.settings.account).is_empty();
        let has_prelude = api.prelude() > 0 && !self.deployment.setting(TRAFFIC).trim().is_empty();
        if self.recording.borrow().is_none() && (lacks_secrets || has_prelude) {
            let recording = given(self, api.prelude()).await?;
            self.recording.replace(recording);
            self.settle().await;
        }
        let recording = self.recording.borrow();
        let recording = recording.as_ref().filter(|_| lacks_secrets);
        Ok(recording.map_or(Cow::Borrowed(api), |recording| Cow::Owned(api.with_secrets_of(recording))))
    }
}

/// The application with the team's headers, since an API key may guard the description too.
struct WithHeaders<'a>(&'a App);

impl Transport for WithHeaders<'_> {
    async fn send(&self, request: &Request) -> Result<Response, String> {
        let mut request = request.clone();
        request.headers.extend(self.0.settings.account.headers.iter().cloned());
        self.0.send(&request).await
    }

    async fn settle(&self) {
        self.0.settle().await;
    }
}
