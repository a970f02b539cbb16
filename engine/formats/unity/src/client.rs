//! Requests to the server.

use firesteel_retry::{is_retryable, request_pauses};
use firesteel_sources::catalog::{CatalogError, Properties, Result};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Method, StatusCode};
use object_store::ClientOptions;
use object_store::client::{HttpClient, HttpConnector, ReqwestConnector};
use serde_json::Value;
use std::error::Error;
use std::sync::LazyLock;
use std::time::Duration;

pub const INSUFFICIENT_PRIVILEGE: &str = "42501";
const RETRIES_MAX: usize = 4;

static HTTP: LazyLock<object_store::Result<HttpClient>> = LazyLock::new(|| {
    ReqwestConnector::default()
        .connect(&ClientOptions::new().with_allow_http(true).with_timeout(Duration::from_secs(60)))
});

#[derive(Clone)]
pub struct Client {
    pub catalog: String,
    /// The settings below `spark.sql.catalog.NAME`.
    pub properties: Properties,
}

/// Its properties hold a token.
impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Client({})", self.catalog)
    }
}

pub fn encoded(text: &str) -> String {
    const RESERVED: &percent_encoding::AsciiSet =
        &percent_encoding::NON_ALPHANUMERIC.remove(b'_').remove(b'-');
    percent_encoding::utf8_percent_encode(text, RESERVED).to_string()
}

impl Client {
    fn token(&self) -> Option<&str> {
        let token = self.properties.get("token").or(self.properties.get("auth.token"))?;
        Some(token.trim()).filter(|token| !token.is_empty())
    }

    fn failed(&self, what: &str) -> CatalogError {
        let what = self.token().map_or(what.to_owned(), |token| what.replace(token, "***"));
        let message = format!("the catalog {} {}", self.catalog, firesteel_common::redacted(&what));
        CatalogError::External { condition: "FAILED_CATALOG_ACCESS".to_owned(), sqlstate: "58030", message }
    }

    async fn send(
        &self,
        method: &Method,
        url: &str,
        body: &Value,
    ) -> Result<(StatusCode, Value), Box<dyn Error + Send + Sync>> {
        let mut request =
            http::Request::builder().method(method).uri(url).header(CONTENT_TYPE, "application/json");
        if let Some(token) = self.token() {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }

        let body = if body.is_null() { String::new() } else { body.to_string() };
        let http = HTTP.as_ref().map_err(ToString::to_string)?;
        let (head, body) = http.execute(request.body(body.into())?).await?.into_parts();
        Ok((head.status, serde_json::from_slice(&body.bytes().await?).unwrap_or_default()))
    }

    /// `None` if the server's `error_code` ends with one of `expected`.
    pub async fn call(
        &self,
        method: Method,
        path: &str,
        body: &Value,
        expected: &[&str],
    ) -> Result<Option<Value>> {
        let uri = self.properties.get("uri").map_or("", |uri| uri.trim().trim_end_matches('/'));
        if !uri.starts_with("http://") && !uri.starts_with("https://") {
            return Err(self.failed(&format!("needs spark.sql.catalog.{}.uri=https://HOST", self.catalog)));
        }
        if self.properties.get("auth.type").is_some_and(|kind| kind != "static") {
            return Err(self.failed("has an auth.type that is not supported; give its token"));
        }

        let url = format!("{uri}/api/2.1/unity-catalog/{path}");
        let may_repeat = method == Method::GET || path.starts_with("temporary-");
        if !may_repeat {
            let what = || format!("a change of the Unity Catalog {}", self.catalog);
            let refused =
                firesteel_sources::shadow::refuse(what, "it can write only to the tables that exist there");
            refused.map_err(|error| self.failed(&format!("is not changed: {error}")))?;
        }

        let mut answer = self.send(&method, &url, body).await;
        for pause in request_pauses(RETRIES_MAX) {
            if !may_repeat || answer.as_ref().is_ok_and(|(status, _)| !is_retryable(status.as_u16())) {
                break;
            }
            tokio::time::sleep(pause).await;
            answer = self.send(&method, &url, body).await;
        }

        let (status, answer) = answer.map_err(|error| {
            let cause =
                std::iter::successors(error.source(), |&cause| cause.source()).last().unwrap_or(&*error);
            self.failed(&format!("cannot be reached at {uri}: {cause}"))
        })?;
        let code = answer["error_code"].as_str().unwrap_or_default();
        if status.is_success() && (answer.is_object() || method == Method::DELETE) {
            return Ok(Some(answer));
        }
        if expected.iter().any(|end| code.ends_with(end)) {
            return Ok(None);
        }
        let said = answer["message"].as_str().unwrap_or("check its uri and its token");
        let mut error = self.failed(&format!("has answered {status}: {said}"));
        if let (StatusCode::FORBIDDEN, CatalogError::External { sqlstate, .. }) = (status, &mut error) {
            *sqlstate = INSUFFICIENT_PRIVILEGE;
        }
        Err(error)
    }

    /// The names of `schemas` or `tables` on all pages, sorted.
    pub async fn names(&self, kind: &str, query: &str) -> Result<Vec<String>> {
        let mut names = Vec::new();
        let mut page_query = String::new();
        loop {
            let path = format!("{kind}?catalog_name={}{query}{page_query}", encoded(&self.catalog));
            let page = self.call(Method::GET, &path, &Value::Null, &[]).await?.unwrap_or_default();
            names.extend(
                page[kind]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter_map(|item| item["name"].as_str().map(str::to_owned)),
            );

            let token = page["next_page_token"].as_str().filter(|token| !token.is_empty());
            match token.map(|token| format!("&page_token={}", encoded(token))) {
                Some(next) if next != page_query => page_query = next,
                _ => break,
            }
        }

        names.sort_unstable();
        Ok(names)
    }
}
