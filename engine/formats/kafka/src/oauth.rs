//! Tokens for the SASL mechanism `OAUTHBEARER`. librdkafka fetches them itself only with libcurl.

use crate::config::jaas_option;
use crate::error::{Result, invalid};
use crate::http_client::{BasicLogin, Server, encoded, is_url};
use crate::msk::{self, MskLogin};
use data_encoding::BASE64URL_NOPAD;
use firesteel_types::{Condition, Options};
use rdkafka::client::OAuthToken;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::time::UNIX_EPOCH;

const HANDLER: &str = "sasl.login.callback.handler.class";
const DEFAULT_LIFETIME_SECONDS: u64 = 3600;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenSource {
    /// OAuth's grant `client_credentials`.
    Endpoint {
        url: String,
        login: BasicLogin,
        scope: Option<String>,
    },
    /// Kafka's default, for tests.
    Unsecured {
        subject: String,
    },
    Msk(MskLogin),
}

/// Removes the options that name Kafka's own class or MSK's, whose work is done here. Returns whether one was MSK's.
pub fn accept_handlers(given: &mut Options) -> bool {
    let is_own = |class: &String| {
        class.contains("org.apache.kafka.") && class.trim().ends_with(".OAuthBearerLoginCallbackHandler")
    };
    given.retain(|name, class| name != HANDLER || !is_own(class));
    given
        .extract_if(.., |name, class| {
            name.ends_with(".callback.handler.class") && class.contains(msk::PACKAGE)
        })
        .count()
        > 0
}

impl TokenSource {
    pub fn take(given: &mut Options) -> Result<Self> {
        let jaas = given.remove("sasl.jaas.config").unwrap_or_default();
        if jaas.split_whitespace().any(|word| word.starts_with("extension_")) {
            return Err(Condition::unsupported("a SASL extension in kafka.sasl.jaas.config")
                .instead("an API key with PLAIN"));
        }

        if jaas.split_whitespace().any(|word| word.starts_with("ssl.")) {
            return Err(Condition::unsupported("an ssl option in kafka.sasl.jaas.config")
                .instead("the system's trust store for the token endpoint"));
        }

        let url = given.remove("sasl.oauthbearer.token.endpoint.url");
        let encodes = given
            .remove("sasl.oauthbearer.header.urlencode")
            .is_some_and(|flag| flag.eq_ignore_ascii_case("true"));
        let mut option = |name: &str, in_jaas| {
            given.remove(&format!("sasl.oauthbearer.{name}")).or_else(|| jaas_option(&jaas, in_jaas))
        };
        let login = [
            option("client.credentials.client.id", "clientId"),
            option("client.credentials.client.secret", "clientSecret"),
        ];
        let login = login.map(|part| part.map(|part| if encodes { encoded(&part) } else { part }));

        match (url, login, jaas_option(&jaas, "unsecuredLoginStringClaim_sub")) {
            (Some(url), [Some(user), Some(password)], _) if is_url(&url) => Ok(Self::Endpoint {
                url,
                login: BasicLogin { user, password },
                scope: option("scope", "scope"),
            }),
            (None, _, Some(subject)) => Ok(Self::Unsecured { subject }),
            _ => Err(invalid(
                "OAUTHBEARER needs an HTTP address in kafka.sasl.oauthbearer.token.endpoint.url, \
                 and clientId and clientSecret in kafka.sasl.jaas.config",
            )),
        }
    }

    pub fn token(&self) -> Result<OAuthToken, String> {
        let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        let (token, principal, seconds) = match self {
            Self::Unsecured { subject } => {
                let parts = [
                    json!({"alg": "none"}),
                    json!({"sub": subject, "iat": now, "exp": now + DEFAULT_LIFETIME_SECONDS}),
                ];
                (
                    parts.map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes()) + ".").concat(),
                    subject,
                    None,
                )
            }
            Self::Msk(login) => {
                let token = in_own_runtime(login.token())?
                    .map_err(|error| format!("there is no login for MSK: {error}"))?;
                (token, &String::from("iam"), Some(msk::LIFETIME.as_secs()))
            }
            Self::Endpoint { url, login, scope } => {
                let answer = request(url, login, scope.as_deref())?;
                let token =
                    answer["access_token"].as_str().ok_or("the token endpoint has given no access_token")?;
                (token.to_owned(), &login.user, answer["expires_in"].as_u64())
            }
        };

        let ends = expiry(&token).unwrap_or(now.saturating_add(seconds.unwrap_or(DEFAULT_LIFETIME_SECONDS)));
        Ok(OAuthToken {
            token,
            principal_name: principal.clone(),
            lifetime_ms: ends.cast_signed().saturating_mul(1000),
        })
    }
}

/// Of a JWT.
fn expiry(token: &str) -> Option<u64> {
    let claims = BASE64URL_NOPAD.decode(token.split('.').nth(1)?.as_bytes()).ok()?;
    serde_json::from_slice::<Value>(&claims).ok()?["exp"].as_u64()
}

/// In a thread of its own, since the caller's may be inside a runtime.
fn in_own_runtime<T: Send>(work: impl Future<Output = T> + Send) -> Result<T, String> {
    let run =
        || Some(tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?.block_on(work));
    let outcome = std::thread::scope(|threads| threads.spawn(run).join());
    outcome.ok().flatten().ok_or_else(|| "the request for a token has failed".to_owned())
}

fn request(url: &str, login: &BasicLogin, scope: Option<&str>) -> Result<Value, String> {
    let scope = scope.map(|scope| format!("&scope={}", encoded(scope))).unwrap_or_default();
    let server = Server { authorization: Some(login.authorization()), authorities: None };
    match in_own_runtime(server.call(url, Some(format!("grant_type=client_credentials{scope}"))))? {
        Ok((status, answer)) if status.is_success() => Ok(answer),
        Ok((status, _)) => Err(format!("the token endpoint answers {status}")),
        // By these words `error::permanent` takes it as retryable.
        Err(error) => Err(format!(
            "transport failure at the token endpoint: {}",
            firesteel_common::redacted(&error.to_string())
        )),
    }
}
