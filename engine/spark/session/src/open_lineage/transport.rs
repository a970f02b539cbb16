//! Where events go: `spark.openlineage.transport.*`.

use super::{PREFIX, Settings};
use crate::context::StatementContext;
use crate::extensions::lock;
use object_store::ClientOptions;
use object_store::client::{HttpConnector, ReqwestConnector};
use serde_json::Value;
use std::collections::BTreeMap;
use std::error::Error;
use std::io::Write;
use std::sync::Mutex;
use std::time::{Duration, Instant};

const TIMEOUT_DEFAULT: Duration = Duration::from_secs(5);
/// A server that has not answered is left alone for so long, so that it does not slow every write.
const PAUSE: Duration = Duration::from_secs(60);

/// By their URLs.
static SILENT_SINCE: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());

pub enum Transport {
    Http { url: String, headers: Vec<(String, String)>, timeout: Duration },
    File(String),
    Console,
}

impl Transport {
    /// Warns of those that cannot be used.
    pub fn all(cx: &StatementContext<'_>, settings: &Settings) -> Vec<Self> {
        let prefixes = match settings.get("transport.type").map(String::as_str) {
            Some("composite") => {
                let keys = settings.keys().filter(|key| key.starts_with("transport.transports."));
                keys.filter_map(|key| key.strip_suffix("type"))
                    .filter(|prefix| !prefix.ends_with("auth."))
                    .collect()
            }
            _ => vec!["transport."],
        };
        let usable = |prefix: &str| {
            let warn = |why: &String| {
                cx.engine.notify(format!("no OpenLineage events are sent: {PREFIX}{prefix}{why}"))
            };
            Self::parse(cx, &below(settings, prefix)).inspect_err(warn).ok()
        };
        prefixes.into_iter().filter_map(usable).collect()
    }

    /// An error begins with the name of the setting.
    fn parse(cx: &StatementContext<'_>, settings: &Settings) -> Result<Self, String> {
        let said = |key: &str| settings.get(key).map(String::as_str);
        let needed = |key: &str| said(key).ok_or_else(|| format!("{key} is not set"));
        match needed("type")? {
            "console" => Ok(Self::Console),
            "file" => Ok(Self::File(cx.absolute(needed("location")?))),
            "http" => {
                let endpoint = said("endpoint").unwrap_or("api/v1/lineage").trim_start_matches('/');
                let mut url =
                    url::Url::parse(needed("url")?).map_err(|error| format!("url is wrong: {error}"))?;
                // As in OpenLineage's own client, a URL with a path is whole.
                if url.path() == "/" || said("endpoint").is_some() {
                    url.set_path(&format!("{}/{endpoint}", url.path().trim_end_matches('/')));
                }
                for (name, value) in below(settings, "urlParams.") {
                    url.query_pairs_mut().append_pair(&name, &value);
                }

                let mut headers = Vec::from_iter(below(settings, "headers."));
                match said("auth.type") {
                    None => {}
                    Some("api_key") => {
                        headers.push(("Authorization".into(), format!("Bearer {}", needed("auth.apiKey")?)))
                    }
                    Some(other) => return Err(format!("auth.type={other} is not supported, only api_key")),
                }
                let millis = said("timeoutInMillis").and_then(|millis| millis.parse().ok());
                Ok(Self::Http {
                    url: url.into(),
                    headers,
                    timeout: millis.map_or(TIMEOUT_DEFAULT, Duration::from_millis),
                })
            }
            other => Err(format!("type={other} is not supported, only http, file, console and composite")),
        }
    }

    pub fn send(&self, cx: &StatementContext<'_>, event: &Value) {
        let line = format!("{event}\n");
        let (place, sent) = match self {
            Self::Console => return eprint!("{line}"),
            Self::File(path) => {
                let file = std::fs::File::options().create(true).append(true).open(path);
                (
                    path.clone(),
                    file.and_then(|mut file| file.write_all(line.as_bytes()))
                        .map_err(|error| error.to_string()),
                )
            }
            Self::Http { url, .. }
                if lock(&SILENT_SINCE).get(url).is_some_and(|since| since.elapsed() < PAUSE) =>
            {
                return;
            }
            Self::Http { url, headers, timeout } => {
                // A task of its own goes on when the statement has been cancelled.
                let posting = cx.spawn(post(url.clone(), headers.clone(), *timeout, line));
                let Ok(Ok(sent)) = cx.wait(posting) else { return };
                // The rest of a URL may have a key.
                let origin = url::Url::parse(url).map(|url| url.origin().ascii_serialization());
                (origin.unwrap_or_default(), sent)
            }
        };
        if let Err(cause) = sent {
            cx.engine
                .notify(format!("OpenLineage events do not reach {place}, and the job goes on: {cause}"));
        }
    }
}

fn below(settings: &Settings, prefix: &str) -> Settings {
    settings
        .iter()
        .filter_map(|(key, value)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone())))
        .collect()
}

async fn post(
    url: String,
    headers: Vec<(String, String)>,
    timeout: Duration,
    body: String,
) -> Result<(), String> {
    let options = ClientOptions::new().with_allow_http(true).with_timeout(timeout);
    let client = ReqwestConnector::default().connect(&options).map_err(|error| root_cause(&error))?;
    let mut request = http::Request::post(&url).header(http::header::CONTENT_TYPE, "application/json");
    for (name, value) in headers {
        request = request.header(name, value);
    }

    match client.execute(request.body(body.into()).map_err(|error| root_cause(&error))?).await {
        Ok(response) if response.status().is_success() => Ok(()),
        Ok(response) => Err(format!("it has answered {}", response.status())),
        Err(error) => {
            lock(&SILENT_SINCE).insert(url, Instant::now());
            Err(root_cause(&error))
        }
    }
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    std::iter::successors(Some(error), |&error| error.source()).last().unwrap_or(error).to_string()
}
