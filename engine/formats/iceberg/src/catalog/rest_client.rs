//! Requests to a REST catalog: its configuration, and the login.

use firesteel_lake::error::{self, invalid};
use firesteel_lake::{Properties, Result};
use firesteel_retry::{is_retryable, request_pauses};
use firesteel_sources::aws::{AwsClient, AwsIdentity, role_of_catalog};
use firesteel_types::Condition;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Method, StatusCode};
use object_store::ClientOptions;
use object_store::client::{HttpClient, HttpConnector, ReqwestConnector};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// By the properties of their catalogs, so that a statement needs no login of its own.
static SESSIONS: Mutex<BTreeMap<Properties, Arc<Session>>> = Mutex::new(BTreeMap::new());

const RETRIES_MAX: usize = 5;
/// Between the levels of a namespace in a path, unless the server names another.
const SEPARATOR: &str = "%1F";

struct Session {
    http: HttpClient,
    token: Option<String>,
    /// Of all requests but the first two.
    base: String,
    separator: String,
    store_properties: Properties,
}

#[derive(Clone)]
pub struct RestClient {
    pub name: String,
    uri: String,
    pub properties: Arc<Properties>,
    /// There if requests are signed with SigV4.
    aws: Option<AwsClient>,
}

/// Its properties hold secrets.
impl std::fmt::Debug for RestClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RestClient({})", self.name)
    }
}

pub struct Response {
    pub status: StatusCode,
    /// `Null` if it is no JSON.
    pub body: Value,
}

impl Response {
    fn has_expired_token(&self) -> bool {
        [401, 419].contains(&self.status.as_u16())
    }
}

pub fn encoded(text: &str) -> String {
    const RESERVED: &percent_encoding::AsciiSet =
        &percent_encoding::NON_ALPHANUMERIC.remove(b'_').remove(b'-');
    percent_encoding::utf8_percent_encode(text, RESERVED).to_string()
}

impl RestClient {
    pub fn new(
        name: &str,
        uri: String,
        properties: Properties,
        aws: impl FnOnce(&AwsIdentity) -> Result<AwsClient>,
    ) -> Result<Self> {
        if !url::Url::parse(&uri).is_ok_and(|url| ["http", "https"].contains(&url.scheme())) {
            return Err(invalid(format!(
                "spark.sql.catalog.{name}.uri has to begin with http:// or https://"
            )));
        }

        let property = |key: &str| properties.get(key).map(|value| value.to_lowercase());
        let login = property("rest.auth.type").unwrap_or_else(|| "none".to_owned());
        let signs = login == "sigv4" || property("rest.sigv4-enabled").is_some_and(|on| on == "true");
        let has_other_keys =
            ["token", "credential", "rest.access-key-id"].iter().any(|key| properties.contains_key(*key));
        if !["none", "oauth2", "sigv4"].contains(&login.as_str()) || signs && has_other_keys {
            return Err(Condition::unsupported(format!("this login of the catalog {name}"))
                .instead("`token`, OAuth2 with `credential`, or SigV4 with the keys of S3"));
        }

        let identity = AwsIdentity { role: role_of_catalog(&properties), profile: None };
        let aws = signs.then(|| aws(&identity)).transpose()?;
        let aws = aws.map(|aws| AwsClient {
            region: property("rest.signing-region").or(property("client.region")),
            ..aws
        });
        Ok(Self { name: name.to_owned(), uri, properties: Arc::new(properties), aws })
    }

    fn unreachable(&self, error: &(dyn std::error::Error + 'static)) -> Condition {
        let cause = std::iter::successors(Some(error), |&error| error.source()).last().unwrap_or(error);
        error::catalog(&self.name, format!("cannot be reached at {}: {cause}", self.uri))
    }

    /// The error for an answer that was not expected.
    pub fn refusal(&self, response: &Response) -> Condition {
        let said = [
            &response.body["error"]["message"],
            &response.body["error_description"],
            &response.body["error"],
        ];
        let mut said =
            said.iter().find_map(|text| text.as_str()).map(|text| format!(": {text}")).unwrap_or_default();
        // A server may repeat what it has refused.
        for secret in ["token", "credential"]
            .iter()
            .filter_map(|key| self.properties.get(*key)?.rsplit(':').next())
            .filter(|secret| !secret.is_empty())
        {
            said = said.replace(secret, "***");
        }
        let hint = match response.status {
            StatusCode::UNAUTHORIZED => {
                format!("\nhint: check spark.sql.catalog.{}.token or .credential", self.name)
            }
            _ => String::new(),
        };
        error::catalog(&self.name, format!("has answered {}{said}{hint}", response.status))
    }

    /// Repeats a `GET` while the server or a proxy is busy.
    async fn send(
        &self,
        session: &Session,
        method: Method,
        url: &str,
        body: (&str, String),
    ) -> Result<Response> {
        let retries = if method == Method::GET { RETRIES_MAX } else { 0 };
        for pause in request_pauses(retries) {
            match self.send_once(session, method.clone(), url, body.clone()).await {
                Ok(response) if !is_retryable(response.status.as_u16()) => {
                    return Ok(response);
                }
                _ => tokio::time::sleep(pause).await,
            }
        }
        self.send_once(session, method, url, body).await
    }

    async fn send_once(
        &self,
        session: &Session,
        method: Method,
        url: &str,
        (kind, body): (&str, String),
    ) -> Result<Response> {
        let needs_body = method == Method::GET;
        let mut request = http::Request::builder().method(method).uri(url).header(CONTENT_TYPE, kind);
        for (name, value) in
            self.properties.iter().filter_map(|(key, value)| Some((key.strip_prefix("header.")?, value)))
        {
            request = request.header(name, value);
        }
        if let Some(token) = &session.token {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        let mut request = request.body(body.into()).map_err(|error| {
            invalid(format!("the catalog {} has an invalid address, header or token: {error}", self.name))
        })?;
        if let Some(aws) = &self.aws {
            let service = self.properties.get("rest.signing-name").map_or("execute-api", String::as_str);
            aws.sign(service, &mut request).await.map_err(|error| self.unreachable(&error))?;
        }

        let response = session.http.execute(request).await.map_err(|error| self.unreachable(&error))?;
        let (status, body) = (
            response.status(),
            response.into_body().bytes().await.map_err(|error| self.unreachable(&error))?,
        );

        let json = serde_json::from_slice(&body);
        if status.is_success() && json.is_err() && (needs_body || !body.is_empty()) {
            let why =
                format!("has answered {status} without JSON; check its uri, and the login at any proxy");
            return Err(error::catalog(&self.name, why));
        }
        Ok(Response { status, body: json.unwrap_or_default() })
    }

    /// A `token` comes first. Once the server has refused it, a `credential` gets another.
    async fn log_in(&self, is_token_refused: bool) -> Result<Session> {
        let property = |key: &str| self.properties.get(key).map(String::as_str);
        let options = ClientOptions::new().with_allow_http(true).with_timeout(Duration::from_secs(120));
        let http = ReqwestConnector::default().connect(&options).map_err(|error| self.unreachable(&error))?;
        let has_credential = property("credential").is_some();
        let token = property("token").filter(|_| !(is_token_refused && has_credential));
        let mut session = Session {
            http,
            token: token.map(str::to_owned),
            base: format!("{}/v1", self.uri),
            separator: SEPARATOR.to_owned(),
            store_properties: Properties::new(),
        };
        if let (None, Some(credential)) = (&session.token, property("credential")) {
            let (id, secret) =
                credential.split_once(':').map_or((None, credential), |(id, secret)| (Some(id), secret));
            let pairs = [
                ("grant_type", Some("client_credentials")),
                ("client_id", id),
                ("client_secret", Some(secret)),
                ("scope", property("scope").or(Some("catalog"))),
                ("audience", property("audience")),
                ("resource", property("resource")),
            ];
            let form: Vec<String> = pairs
                .iter()
                .filter_map(|(key, value)| Some(format!("{key}={}", encoded((*value)?))))
                .collect();
            let url =
                property("oauth2-server-uri").map_or(format!("{}/oauth/tokens", session.base), str::to_owned);
            let response = self
                .send(&session, Method::POST, &url, ("application/x-www-form-urlencoded", form.join("&")))
                .await?;
            session.token = Some(
                response.body["access_token"].as_str().ok_or_else(|| self.refusal(&response))?.to_owned(),
            );
        }
        let query = property("warehouse")
            .map(|warehouse| format!("?warehouse={}", encoded(warehouse)))
            .unwrap_or_default();
        let config = self
            .send(
                &session,
                Method::GET,
                &format!("{}/config{query}", session.base),
                ("application/json", String::new()),
            )
            .await?;
        if config.has_expired_token() && token.is_some() && has_credential {
            return Box::pin(self.log_in(true)).await;
        }
        if !config.status.is_success() {
            return Err(self.refusal(&config));
        }

        let configured = |key: &str| {
            config.body["overrides"][key].as_str().or(property(key)).or(config.body["defaults"][key].as_str())
        };
        if let Some(uri) = config.body["overrides"]["uri"].as_str() {
            session.base = format!("{}/v1", uri.trim_end_matches('/'));
        }
        configured("namespace-separator").unwrap_or(SEPARATOR).clone_into(&mut session.separator);

        let of_server =
            ["overrides", "defaults"].into_iter().filter_map(|part| config.body[part].as_object());
        for key in of_server.flat_map(|part| part.keys()).chain(self.properties.keys()) {
            // The region gets the weaker of its two names, so that a table's own wins by either.
            let name = if key == "client.region" { "s3.region" } else { key };
            let is_of_store = ["s3.", "adls.", "gcs.", "client."].iter().any(|start| key.starts_with(start));
            let is_overruled = key == "s3.region" && configured("client.region").is_some();
            session.store_properties.extend(
                configured(key)
                    .filter(|_| is_of_store && !is_overruled)
                    .map(|value| (name.to_owned(), value.to_owned())),
            );
        }
        let prefix = configured("prefix");
        if let Some(prefix) =
            prefix.map(|prefix| prefix.trim_matches('/')).filter(|prefix| !prefix.is_empty())
        {
            session.base = format!("{}/{}", session.base, prefix.replace('|', "%7C"));
        }
        Ok(session)
    }

    /// What its configuration and its settings say of the store.
    pub fn store_properties(&self) -> Properties {
        let sessions = SESSIONS.lock().unwrap_or_else(PoisonError::into_inner);
        sessions.get(&*self.properties).map(|session| session.store_properties.clone()).unwrap_or_default()
    }

    /// Fails only if no answer has come. `path` follows the catalog's prefix.
    pub async fn request(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Response> {
        // `ShadowCatalog` sends none of these.
        if method != Method::GET {
            let refused = firesteel_sources::shadow::refuse(
                || format!("{method} {path} to a REST catalog"),
                "leave this step out",
            );
            refused.map_err(firesteel_lake::error::storage)?;
        }

        let sessions = || SESSIONS.lock().unwrap_or_else(PoisonError::into_inner);
        let send = async |session: &Session| {
            let body = ("application/json", body.map(Value::to_string).unwrap_or_default());
            let path = path.replace(SEPARATOR, &session.separator);
            self.send(session, method.clone(), &format!("{}/{path}", session.base), body).await
        };
        let known = sessions().get(&*self.properties).cloned();
        let new_session = async |is_token_refused: bool| {
            let session = Arc::new(self.log_in(is_token_refused).await?);
            sessions().insert(Properties::clone(&self.properties), Arc::clone(&session));
            Ok::<_, Condition>(session)
        };
        let session = match known {
            Some(session) => session,
            None => new_session(false).await?,
        };

        let response = send(&session).await?;
        if !response.has_expired_token() {
            return Ok(response);
        }
        let session = new_session(true).await?;
        send(&session).await
    }

    /// The answer's body; `None` if the server says `absent` instead.
    pub async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
        absent: Option<StatusCode>,
    ) -> Result<Option<Value>> {
        match self.request(method, path, body.as_ref()).await? {
            response if response.status.is_success() => Ok(Some(response.body)),
            response if Some(response.status) == absent => Ok(None),
            response => Err(self.refusal(&response)),
        }
    }

    /// The items of all pages.
    pub async fn list(&self, path: &str, key: &str) -> Result<Vec<Value>> {
        let (mut items, mut query) = (Vec::new(), String::new());
        let sign = if path.contains('?') { '&' } else { '?' };
        while let Some(page) =
            self.call(Method::GET, &format!("{path}{query}"), None, Some(StatusCode::NOT_FOUND)).await?
        {
            items.extend(page[key].as_array().into_iter().flatten().cloned());
            match page["next-page-token"]
                .as_str()
                .filter(|token| !token.is_empty())
                .map(|token| format!("{sign}pageToken={}", encoded(token)))
            {
                Some(next) if next != query => query = next,
                _ => break,
            }
        }
        Ok(items)
    }
}
