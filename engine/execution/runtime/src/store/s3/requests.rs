//! The last word on each request to S3: its region, the headers that `object_store` has no option for, and its signature.

use crate::panics::lock;
use crate::store::address::S3Host;
use crate::store::aws::Login;
use crate::store::patience::{buffered, unsendable};
use async_trait::async_trait;
use base64::prelude::{BASE64_STANDARD, Engine};
use firesteel_common::aws;
use firesteel_common::hadoop::S3Requests;
use firesteel_sources::aws::AwsLogin;
use firesteel_sources::directory::CONTROL_DIRECTORY;
use http::header::{AUTHORIZATION, HOST};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use http_body::Body;
use md5::{Digest, Md5};
use object_store::aws::{AwsAuthorizer, AwsCredentialProvider};
use object_store::client::{HttpClient, HttpError, HttpRequest, HttpResponse, HttpService};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

pub const DEFAULT_REGION: &str = "us-east-1";
const PAYLOAD_DIGEST: &str = "x-amz-content-sha256";
/// A request may learn its bucket's region, that it needs a checksum, and that its keys are old.
const CORRECTIONS_MAX: usize = 3;
/// AWS's SDKs repeat requests that get these with the status 400.
const PASSING: [&str; 3] = ["RequestTimeout", "Throttling", "RequestLimitExceeded"];

/// Who signs.
#[derive(Debug)]
pub enum Signer {
    Login(Arc<Login>),
    /// With the keys of a catalog.
    Keys(AwsCredentialProvider),
}

#[derive(Debug)]
pub struct Bucket {
    pub signer: Signer,
    pub is_amazons: bool,
    pub requester_pays: bool,
    creation_headers: HeaderMap,
    storage_class: Option<HeaderValue>,
    /// As the settings or the bucket have said.
    region: Mutex<Option<String>>,
    /// A bucket with Object Lock takes nothing without one.
    needs_checksum: AtomicBool,
}

impl Bucket {
    pub fn new(signer: Signer, region: Option<&str>, requests: &S3Requests) -> Result<Self, http::Error> {
        let mut creation_headers = HeaderMap::new();
        for (name, value) in &requests.creation_headers {
            creation_headers.insert(HeaderName::try_from(name)?, HeaderValue::try_from(value)?);
        }
        if !requests.encryption_context.is_empty() {
            let context = serde_json::Value::from_iter(requests.encryption_context.clone()).to_string();
            let context = HeaderValue::try_from(BASE64_STANDARD.encode(context))?;
            creation_headers.insert("x-amz-server-side-encryption-context", context);
        }

        Ok(Self {
            signer,
            is_amazons: true,
            requester_pays: false,
            creation_headers,
            storage_class: requests.storage_class.as_deref().map(HeaderValue::try_from).transpose()?,
            region: Mutex::new(region.map(str::to_owned)),
            needs_checksum: AtomicBool::new(false),
        })
    }

    pub async fn region(&self) -> String {
        let known = lock(&self.region).clone();
        let region = match (known, &self.signer) {
            (None, Signer::Login(login)) => login.region(self.is_amazons).await,
            (known, _) => known,
        };
        region.filter(|region| is_region(region)).unwrap_or_else(|| DEFAULT_REGION.to_owned())
    }

    async fn amend(&self, request: &mut HttpRequest, region: &str) -> Result<(), HttpError> {
        if let Some(host) = request.uri().host().and_then(|host| host_in(host, region)) {
            let address =
                request.uri().to_string().replacen(request.uri().host().unwrap_or_default(), &host, 1);
            *request.uri_mut() = address.parse().map_err(unsendable)?;
        }

        let query = request.uri().query().unwrap_or_default();
        let creates = match *request.method() {
            Method::PUT => !query.contains("uploadId="),
            Method::POST => query.starts_with("uploads"),
            _ => false,
        };
        if creates {
            request.headers_mut().extend(self.creation_headers.clone());
            // A staged file lives for minutes, and could not be copied out of an archive.
            let is_staged = request.uri().path().contains(&format!("/{CONTROL_DIRECTORY}"));
            if let Some(class) = self.storage_class.clone().filter(|_| !is_staged) {
                request.headers_mut().insert("x-amz-storage-class", class);
            }
        }

        let has_content =
            request.method() == Method::PUT && !request.headers().contains_key("x-amz-copy-source");
        if has_content && self.needs_checksum.load(Ordering::Relaxed) {
            let mut body = request.body().clone();
            let mut digest = Md5::new();
            while let Some(frame) = std::future::poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await {
                digest.update(frame?.into_data().unwrap_or_default());
            }
            let digest =
                HeaderValue::try_from(BASE64_STANDARD.encode(digest.finalize())).map_err(unsendable)?;
            request.headers_mut().insert("content-md5", digest);
        }
        Ok(())
    }

    /// In the place of `object_store`'s signature, whose digest of the body is kept.
    async fn sign(&self, request: &mut HttpRequest, region: &str) -> Result<(), HttpError> {
        let headers = request.headers_mut();
        let digest = headers.remove(PAYLOAD_DIGEST);
        for name in [AUTHORIZATION.as_str(), HOST.as_str(), "x-amz-date", "x-amz-security-token"] {
            headers.remove(name);
        }

        let keys = match &self.signer {
            Signer::Login(login) => login.keys().await.map_err(unsendable)?.map(|(keys, _)| keys),
            Signer::Keys(keys) => Some(keys.get_credential().await.map_err(unsendable)?),
        };
        let Some(keys) = keys else { return Ok(()) };

        let digest = digest.as_ref().map(HeaderValue::as_bytes);
        let known = digest.and_then(|digest| data_encoding::HEXLOWER.decode(digest).ok());
        AwsAuthorizer::new(&keys, "s3", region)
            .with_sign_payload(digest != Some(b"UNSIGNED-PAYLOAD"))
            .with_request_payer(self.requester_pays)
            .authorize(request, known.as_deref());
        Ok(())
    }

    /// Returns whether the request may fare better now.
    async fn learn(&self, headers: &HeaderMap, body: &str, region: &str) -> bool {
        let in_body = || Some(body.split_once("<Region>")?.1.split_once("</Region>")?.0);
        let named = headers.get("x-amz-bucket-region").and_then(|name| name.to_str().ok()).or_else(in_body);
        if let Some(named) = named.filter(|named| *named != region && is_region(named)) {
            *lock(&self.region) = Some(named.to_owned());
            return true;
        }

        if body.to_lowercase().replace('-', "").contains("contentmd5") {
            self.needs_checksum.store(true, Ordering::Relaxed);
            return true;
        }
        if let Signer::Login(login) = &self.signer
            && body.contains("ExpiredToken")
        {
            login.distrust().await;
            return true;
        }
        false
    }
}

/// It becomes a part of a host's name.
fn is_region(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// One of S3's public hosts, as it is called in this region. `None` if it is none, or is that already.
pub fn host_in(host: &str, region: &str) -> Option<String> {
    let S3Host { service, region: own, .. } = S3Host::parse(host)?;
    let kind = match own {
        None if region == DEFAULT_REGION || !service.starts_with("s3.") => return None,
        // A private endpoint serves its own region alone.
        Some(own) if aws::region_of(host) != Some(own) => return None,
        Some(own) if own == region && host.ends_with(".cn") == region.starts_with("cn-") => return None,
        _ => service.split_once(own.unwrap_or("amazonaws"))?.0.trim_end_matches(['.', '-']),
    };
    Some(format!("{}{}", &host[..host.len() - service.len()], aws::host(kind, region)))
}

#[derive(Debug)]
pub struct Signing {
    pub client: HttpClient,
    pub bucket: Arc<Bucket>,
}

#[async_trait]
impl HttpService for Signing {
    async fn call(&self, original: HttpRequest) -> Result<HttpResponse, HttpError> {
        let mut corrections = 0;
        loop {
            let region = self.bucket.region().await;
            let mut request = original.clone();
            self.bucket.amend(&mut request, &region).await?;
            self.bucket.sign(&mut request, &region).await?;

            let answer = self.client.execute(request).await?;
            let refusals =
                [StatusCode::MOVED_PERMANENTLY, StatusCode::TEMPORARY_REDIRECT, StatusCode::BAD_REQUEST];
            if !refusals.contains(&answer.status()) {
                return Ok(answer);
            }

            let (mut head, body) = buffered(answer).await?;
            if corrections < CORRECTIONS_MAX && self.bucket.learn(&head.headers, &body, &region).await {
                corrections += 1;
                continue;
            }
            if PASSING.iter().any(|code| body.contains(&format!("<Code>{code}"))) {
                head.status = StatusCode::REQUEST_TIMEOUT;
            }
            return Ok(HttpResponse::from_parts(head, body.into()));
        }
    }
}
