//! Asks the application for its OpenAPI description.

use crate::http::{Request, Transport, target_of};
use crate::{Api, Error, Operation, description, words};
use serde_json::Value;

/// Where frameworks serve their descriptions.
const USUAL_PATHS: &[&str] = &[
    "/openapi.json",
    "/openapi.yaml",
    "/swagger.json",
    "/api/openapi.json",
    "/api/v1/openapi.json",
    "/v3/api-docs",
    "/v2/api-docs",
    "/swagger/v1/swagger.json",
    "/swagger/doc.json",
    "/api/schema/",
    "/api-json",
    "/docs-json",
    "/api/docs-json",
    "/api/swagger.json",
    "/api/v1/swagger.json",
    "/api-docs.json",
    "/api-docs/swagger-ui-init.js",
    "/docs/swagger-ui-init.js",
    "/documentation/json",
    "/docs/json",
    "/q/openapi",
    "/openapi/v1.json",
    "/schema/openapi.json",
    "/apispec_1.json",
    "/swagger.v1.json",
    "/openapi.yml",
    "/swagger.yaml",
    "/api/openapi.yaml",
    "/api/v1/openapi.yaml",
    "/v1/openapi.json",
    "/v1/swagger.json",
    "/api-docs/openapi.json",
    "/swagger/?format=openapi",
    "/apispec.json",
    "/api/docs/swagger-ui-init.js",
];
/// Pages for people, which name the description that they show.
const USUAL_PAGES: [&str; 5] = ["/docs", "/api/docs", "/swagger", "/redoc", "/api/swagger"];
const USUAL_BASES: [&str; 4] = ["", "/api", "/api/v1", "/v1"];
const MAX_REDIRECTS: usize = 3;

impl Api {
    /// Reads the description that the application serves at `path`, or else at one of the usual paths. Without one, it asks
    /// for a GraphQL schema.
    ///
    /// `None` if no path is given and none of the usual ones has a description.
    pub async fn discover(transport: &impl Transport, path: Option<&str>) -> Option<Result<Self, Error>> {
        if let Some(path) = path {
            return Some(match fetch(transport, path).await {
                Ok(document) => Self::from_document(&document),
                Err(failure) => Self::introspect(transport, Some(path)).await.unwrap_or_else(|| Err(Error(format!(
                    "GET {path} {failure}: give the path at which the application serves its OpenAPI description, or a file"
                )))),
            });
        }
        for path in USUAL_PATHS.iter().chain(&USUAL_PAGES) {
            if let Ok(document) = fetch(transport, path).await {
                return Some(Self::from_document(&document));
            }
        }
        Self::introspect(transport, None).await.filter(Result::is_ok)
    }

    /// The API under another base path, if its own is absent. Descriptions often assume a proxy or a mount point.
    pub(crate) async fn rebased(&self, transport: &impl Transport) -> Option<Self> {
        let is_plain = |operation: &&Operation| {
            operation.method == "GET" && operation.parts.is_empty() && operation.path != "/"
        };
        let mut reads: Vec<&Operation> = self.operations.iter().filter(is_plain).collect();
        // Health checks are often served beside the API too.
        reads.retain(|read| !words::has(&read.path, &["health", "healthz", "ready", "ping"]));
        reads.truncate(3);
        let own = &reads.first()?.base;
        for (index, base) in [own.as_str()].into_iter().chain(USUAL_BASES).enumerate() {
            for read in &reads {
                let response = transport.send(&Request::get(&format!("{base}{}", read.path))).await.ok()?;
                let is_page = response.header("content-type").is_some_and(|media| media.contains("html"));
                if response.status != 404 && !(index > 0 && is_page) {
                    return (index > 0).then(|| self.moved(own, base));
                }
            }
        }
        None
    }

    fn moved(&self, from: &str, to: &str) -> Self {
        let mut api = self.clone();
        let login = &mut api.login;
        let operations = api
            .operations
            .iter_mut()
            .chain(&mut login.logins)
            .chain(&mut login.registers)
            .chain(&mut login.logouts);
        operations
            .filter(|operation| operation.base == from)
            .for_each(|operation| operation.base = to.into());
        for target in login.probe.iter_mut().chain(&mut login.me).chain(&mut login.pages) {
            *target = format!("{to}{}", target.strip_prefix(from).unwrap_or(target));
        }
        api
    }
}

async fn fetch(transport: &impl Transport, path: &str) -> Result<Value, String> {
    let mut request = Request::get(path);
    request.set_header("accept", "application/json, */*;q=0.8");
    for _ in 0..=MAX_REDIRECTS {
        let response = transport.send(&request).await.map_err(|error| format!("got no answer ({error})"))?;
        if let Some(location) = response.header("location").filter(|_| (300..400).contains(&response.status))
        {
            request.target = format!("/{}", target_of(location).trim_start_matches('/'));
            continue;
        }
        if !response.is_success() {
            return Err(format!("answered {}", response.summary()));
        }
        let text = response.text();
        // swagger-ui-express embeds the description in a script.
        let embedded = text
            .split_once("\"swaggerDoc\":")
            .and_then(|(_, rest)| serde_json::Deserializer::from_str(rest).into_iter().next()?.ok());
        let document = embedded.or_else(|| description::parse(&text).ok());
        let is_description =
            |document: &Value| !document["openapi"].is_null() || !document["swagger"].is_null();
        match (document.filter(is_description), shown(&text, request.path())) {
            (Some(document), _) => return Ok(document),
            (None, Some(target)) => request.target = target,
            (None, None) => return Err("answered with something other than a description".into()),
        }
    }
    Err("is redirected again and again".into())
}

/// The target of the description that a page of Swagger UI, Redoc or the like shows. `path` is the page's.
fn shown(page: &str, path: &str) -> Option<String> {
    let starts = ["spec-url=", "apiDescriptionUrl=", "data-url=", "data-source=", "url:", "\"url\":"];
    let rests = starts.iter().flat_map(|start| page.split(start).skip(1));
    let urls =
        rests.filter_map(|rest| rest.trim_start().strip_prefix(['"', '\''])?.split(['"', '\'']).next());
    let is_description = |url: &&str| words::has(url, &["json", "yaml", "yml", "schema", "openapi"]);
    let target = target_of(urls.filter(|_| page.trim_start().starts_with('<')).find(is_description)?);
    let folder = &path[..=path.rfind('/')?];
    Some(if target.starts_with('/') {
        target.into()
    } else {
        format!("{folder}{}", target.trim_start_matches("./"))
    })
}
