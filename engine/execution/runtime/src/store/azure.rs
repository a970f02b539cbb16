//! Azure's blob storage, ADLS Gen2 and OneLake.

use super::open::{Copies, Opened, Opening, configured};
use super::patience::{Layered, unsendable};
use async_trait::async_trait;
use futures::{StreamExt, TryStreamExt, stream};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Request, Response, StatusCode};
use object_store::Result;
use object_store::azure::{AzureAuthorizer, AzureConfigKey, AzureCredentialProvider, MicrosoftAzureBuilder};
use object_store::client::{HttpClient, HttpError, HttpRequest, HttpRequestBody, HttpResponse, HttpService};
use std::fmt::Write;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use url::{Position, Url};

const DELETED_AT_ONCE: usize = 16;

pub fn open(opening: &Opening<'_>) -> Result<Opened> {
    let mut builder = configured!(MicrosoftAzureBuilder::new(), AzureConfigKey, opening);
    if let Some(keys) = opening.vended.as_ref().and_then(|keys| keys.for_azure()) {
        builder = builder.with_credentials(keys);
    }

    let credentials = Arc::<OnceLock<_>>::default();
    let shared = Arc::clone(&credentials);
    let connector = Layered::above(opening.connector(), move |client| {
        HttpClient::new(Batches {
            client,
            credentials: Arc::clone(&shared),
            are_refused: AtomicBool::new(false),
        })
    });
    let store = builder.with_http_connector(connector).with_url(library_url(opening.root)).build()?;
    if !opening.settings.is_on(&["azure_skip_signature", "skip_signature"]) {
        credentials.get_or_init(|| Arc::clone(store.credentials()));
    }

    // OneLake lists nothing when it is asked to begin at a name (apache/arrow-rs-object-store#695).
    let is_azure_itself = opening.settings.azure_endpoint().is_none()
        && !opening.root.host_str().is_some_and(|host| host.ends_with(".fabric.microsoft.com"));
    Ok(Opened { copies: Copies::Later, lists_from_offset: is_azure_itself, ..Opened::plain(Arc::new(store)) })
}

/// As `object_store` takes it: with the container in the path of an `https` address, and by today's name of the scheme.
fn library_url(root: &Url) -> String {
    let authority = &root[Position::BeforeUsername..Position::AfterPort];
    match root.scheme() {
        "https" => {
            let host = &root[Position::BeforeHost..Position::AfterPort];
            format!("https://{host}/{}", root.username())
        }
        "wasb" => format!("abfs://{authority}"),
        "wasbs" => format!("abfss://{authority}"),
        scheme => format!("{scheme}://{authority}"),
    }
}

/// `object_store` deletes only in batches, which OneLake refuses. There the parts of a batch are sent one by one.
#[derive(Debug)]
struct Batches {
    client: HttpClient,
    credentials: Arc<OnceLock<AzureCredentialProvider>>,
    are_refused: AtomicBool,
}

impl Batches {
    async fn delete(&self, batch: &HttpRequest, path: &str) -> Result<HttpResponse, HttpError> {
        let mut address = batch.uri().clone().into_parts();
        address.path_and_query = Some(path.parse().map_err(unsendable)?);
        let address = http::Uri::from_parts(address).map_err(unsendable)?;
        let mut request = Request::delete(address).body(HttpRequestBody::empty()).map_err(unsendable)?;

        if let Some(credentials) = self.credentials.get() {
            let signature = batch.headers().get(AUTHORIZATION).and_then(|value| value.to_str().ok());
            let account = signature.and_then(|text| text.strip_prefix("SharedKey ")?.split(':').next());
            let credential = credentials.get_credential().await.map_err(unsendable)?;
            AzureAuthorizer::new(&credential, account.unwrap_or_default()).authorize(&mut request);
        }
        self.client.execute(request).await
    }

    async fn one_by_one(&self, batch: &HttpRequest) -> Result<HttpResponse, HttpError> {
        let body = String::from_utf8_lossy(batch.body().as_bytes().map_or(&[], |bytes| bytes));
        let paths = body.lines().filter_map(|line| line.strip_prefix("DELETE ")?.split([' ', '?']).next());
        let deletions = Vec::from_iter(paths.map(|path| self.delete(batch, path)));
        let answers: Vec<_> = stream::iter(deletions).buffered(DELETED_AT_ONCE).try_collect().await?;

        let mut parts = String::new();
        for (id, answer) in answers.into_iter().enumerate() {
            let status = answer.status();
            if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
                // The library repeats the whole batch.
                return Ok(answer);
            }
            let _ = write!(
                parts,
                "--part\r\nContent-Type: application/http\r\nContent-ID: {id}\r\n\r\nHTTP/1.1 {status}\r\n\r\n\r\n"
            );
        }
        let answer = Response::builder()
            .status(StatusCode::ACCEPTED)
            .header(CONTENT_TYPE, "multipart/mixed; boundary=part");
        answer.body((parts + "--part--\r\n").into()).map_err(unsendable)
    }
}

#[async_trait]
impl HttpService for Batches {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if !request.uri().query().is_some_and(|query| query.contains("comp=batch")) {
            return self.client.execute(request).await;
        }
        if !self.are_refused.load(Ordering::Relaxed) {
            let answer = self.client.execute(request.clone()).await?;
            if answer.status() != StatusCode::BAD_REQUEST {
                return Ok(answer);
            }
            self.are_refused.store(true, Ordering::Relaxed);
        }
        self.one_by_one(&request).await
    }
}
