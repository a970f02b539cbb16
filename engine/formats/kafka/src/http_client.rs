//! Requests to the servers beside the brokers: schema registries and token endpoints.

use http::StatusCode;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use object_store::client::{HttpConnector, ReqwestConnector};
use object_store::{Certificate, ClientOptions};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::error::Error;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BasicLogin {
    pub user: String,
    pub password: String,
}

pub fn encoded(text: &str) -> String {
    const RESERVED: &percent_encoding::AsciiSet =
        &percent_encoding::NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    percent_encoding::utf8_percent_encode(text, RESERVED).to_string()
}

pub fn is_url(text: &str) -> bool {
    let uri = text.parse::<http::Uri>();
    uri.is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https"))) && url::Url::parse(text).is_ok()
}

impl BasicLogin {
    pub fn authorization(&self) -> String {
        format!(
            "Basic {}",
            data_encoding::BASE64.encode(format!("{}:{}", self.user, self.password).as_bytes())
        )
    }
}

/// How a server is asked.
pub struct Server {
    /// The header's value.
    pub authorization: Option<String>,
    /// In PEM. They are trusted beside the machine's.
    pub authorities: Option<String>,
}

impl Server {
    /// A `POST` if there is a form. Fails for what may pass. They are rare, so each has a connection of its own.
    pub async fn call(
        &self,
        url: &str,
        form: Option<String>,
    ) -> Result<(StatusCode, Value), Box<dyn Error + Send + Sync>> {
        let mut request = http::Request::builder().uri(url);
        if form.is_some() {
            request = request.method("POST").header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        }
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }

        let mut options = ClientOptions::new().with_allow_http(true).with_timeout(TIMEOUT);
        if let Some(pem) = &self.authorities {
            options = Certificate::from_pem_bundle(pem.as_bytes())?
                .into_iter()
                .fold(options, ClientOptions::with_root_certificate);
        }
        let client = ReqwestConnector::default().connect(&options)?;
        let (head, body) = client.execute(request.body(form.unwrap_or_default().into())?).await?.into_parts();
        if head.status.is_server_error() || head.status == StatusCode::TOO_MANY_REQUESTS {
            return Err(head.status.to_string().into());
        }
        Ok((head.status, serde_json::from_slice(&body.bytes().await?).unwrap_or_default()))
    }
}
