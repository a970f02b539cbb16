//! How long stores may take. `object_store` limits a request as a whole, so that a large file on a slow line could never be read;
//! here it may take as long as something comes.

use crate::store::options::Patience;
use async_trait::async_trait;
use bytes::Bytes;
use firesteel_sources::files::read_ahead;
use http::{HeaderValue, Method, StatusCode};
use http_body::{Body, Frame, SizeHint};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody,
    HttpService, ReqwestConnector,
};
use object_store::{BackoffConfig, ClientOptions, RetryConfig};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};
use tokio::time::Sleep;

/// A request with a body may take so much longer: 64 KiB a second is slow.
const UPLOADED_PER_SECOND: u64 = 64 << 10;
/// Where nobody has ever answered, the address is wrong rather than the store busy.
const STRANGER: Duration = Duration::from_secs(10);

/// Nothing has come for too long.
#[derive(Debug, thiserror::Error)]
#[error("the store has not sent anything for {0:?}")]
pub struct Silence(Duration);

/// Of this kind none is tried again.
#[derive(Debug, thiserror::Error)]
#[error("nobody answers there")]
struct Unanswered(#[source] HttpError);

#[derive(Debug, thiserror::Error)]
#[error("the server's certificate is not trusted: {0}")]
struct Untrusted(String);

/// How stores without conditional puts answer one.
#[derive(Debug, thiserror::Error)]
#[error("the store answers 501 Not Implemented")]
struct NotImplemented;

/// Azure says so wherever one looks at the blob.
#[derive(Debug, thiserror::Error)]
#[error("the store has given up its copy of this file")]
struct CopyFailed;

/// How often and how long requests are tried again that a store has no time for: 503 "SlowDown" may last for minutes.
pub fn retries(patience: &Patience) -> RetryConfig {
    let backoff = BackoffConfig {
        init_backoff: Duration::from_millis(200),
        max_backoff: Duration::from_secs(10),
        base: 3.0,
    };
    // The time ends it.
    RetryConfig { backoff, max_retries: 10_000, retry_timeout: patience.retries }
}

/// Makes clients that wait in this way.
#[derive(Debug, Clone)]
pub struct Connector {
    pub silence: Duration,
    /// Added to the address of each request. It is nobody's to see, and errors show addresses as they were before.
    pub query: Option<String>,
    pub on_success: Option<OnSuccess>,
}

/// Called when a client has its first answer that is no refusal.
#[derive(Clone)]
pub struct OnSuccess(pub Arc<dyn Fn() + Send + Sync>);

impl OnSuccess {
    pub fn call(&self) {
        self.0();
    }
}

impl std::fmt::Debug for OnSuccess {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OnSuccess")
    }
}

/// Makes clients whose requests pass through more steps before they are sent.
#[derive(Clone)]
pub struct Layered {
    connector: Connector,
    layer: Arc<dyn Fn(HttpClient) -> HttpClient + Send + Sync>,
}

impl Layered {
    pub fn above(
        connector: Connector,
        layer: impl Fn(HttpClient) -> HttpClient + Send + Sync + 'static,
    ) -> Self {
        Self { connector, layer: Arc::new(layer) }
    }
}

impl std::fmt::Debug for Layered {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.connector.fmt(f)
    }
}

impl HttpConnector for Layered {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        self.connector.connect(options).map(self.layer.as_ref())
    }
}

/// A request of this kind is not tried again.
pub fn unsendable(error: impl std::error::Error + Send + Sync + 'static) -> HttpError {
    HttpError::new(HttpErrorKind::Unknown, error)
}

/// An answer with all of its text.
pub async fn buffered(answer: HttpResponse) -> Result<(http::response::Parts, String), HttpError> {
    let (head, body) = answer.into_parts();
    let body = body.bytes().await.map_err(|error| HttpError::new(HttpErrorKind::Request, error))?;
    Ok((
        head,
        String::from_utf8(body.into())
            .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()),
    ))
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let client = ReqwestConnector::default().connect(options)?;
        let service = Waiting {
            client,
            silence: self.silence,
            query: self.query.clone(),
            on_success: self.on_success.clone(),
            has_succeeded: AtomicBool::new(false),
            answered: AtomicBool::new(false),
            begun: OnceLock::new(),
        };
        Ok(HttpClient::new(service))
    }
}

#[derive(Debug)]
struct Waiting {
    client: HttpClient,
    silence: Duration,
    query: Option<String>,
    on_success: Option<OnSuccess>,
    has_succeeded: AtomicBool,
    answered: AtomicBool,
    begun: OnceLock<Instant>,
}

#[async_trait]
impl HttpService for Waiting {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if let Some(query) = &self.query {
            let address = format!("{}?{query}", request.uri()).parse();
            *request.uri_mut() = address.map_err(|error| HttpError::new(HttpErrorKind::Request, error))?;
        }
        let upload = Duration::from_secs(request.body().content_length() as u64 / UPLOADED_PER_SECOND);
        let begun = *self.begun.get_or_init(Instant::now);
        let is_deletion = request.method() == Method::DELETE
            || request
                .uri()
                .query()
                .is_some_and(|query| query.starts_with("delete") || query.contains("comp=batch"));
        let answer = tokio::time::timeout(self.silence + upload, self.client.execute(request)).await;
        match answer.unwrap_or_else(|_| Err(silent(self.silence))) {
            Ok(answer) => {
                self.answered.store(true, Ordering::Relaxed);
                if answer.status().is_success() && !self.has_succeeded.swap(true, Ordering::Relaxed) {
                    self.on_success.iter().for_each(OnSuccess::call);
                }
                if matches!(answer.status(), StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS)
                {
                    read_ahead::slow_down();
                }
                // The library would repeat the request for minutes, as for a busy store.
                if answer.status() == StatusCode::NOT_IMPLEMENTED {
                    return Err(HttpError::new(HttpErrorKind::Unknown, NotImplemented));
                }
                let copy = answer.headers().get("x-ms-copy-status").map(HeaderValue::as_bytes);
                if matches!(copy, Some(b"failed" | b"aborted")) {
                    return Err(HttpError::new(HttpErrorKind::Unknown, CopyFailed));
                }
                let (head, body) = answer.into_parts();
                let body = Watched { body, silence: self.silence, waiting: None };
                Ok(HttpResponse::from_parts(head, HttpResponseBody::new(body)))
            }
            // Deleting twice does no harm, which the library does not know.
            Err(error)
                if is_deletion
                    && matches!(error.kind(), HttpErrorKind::Timeout | HttpErrorKind::Interrupted) =>
            {
                Err(HttpError::new(HttpErrorKind::Request, error))
            }
            Err(error) if let Some(why) = distrust(&error) => Err(unsendable(Untrusted(why))),
            Err(error)
                if error.kind() == HttpErrorKind::Connect
                    && !self.answered.load(Ordering::Relaxed)
                    && begun.elapsed() > STRANGER =>
            {
                Err(HttpError::new(HttpErrorKind::Unknown, Unanswered(error)))
            }
            Err(error) => Err(error),
        }
    }
}

/// Why the server's certificate was refused, if it was.
fn distrust(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    let mut causes = std::iter::successors(Some(error), |&error| error.source());
    causes.find_map(|cause| Some(cause.to_string().split_once("invalid peer certificate: ")?.1.to_owned()))
}

fn silent(silence: Duration) -> HttpError {
    HttpError::new(HttpErrorKind::Timeout, Silence(silence))
}

/// A body that ends with an error once nothing has come for too long. How long its reader takes does not count.
struct Watched {
    body: HttpResponseBody,
    silence: Duration,
    waiting: Option<Pin<Box<Sleep>>>,
}

impl Body for Watched {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        let this = &mut *self;
        if let Poll::Ready(frame) = Pin::new(&mut this.body).poll_frame(cx) {
            this.waiting = None;
            return Poll::Ready(frame);
        }
        let silence = this.silence;
        let waiting = this.waiting.get_or_insert_with(|| Box::pin(tokio::time::sleep(silence)));
        ready!(waiting.as_mut().poll(cx));
        Poll::Ready(Some(Err(silent(silence))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
