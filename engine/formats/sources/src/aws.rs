//! Signed requests to services of AWS other than S3, with the keys that the application's stores have.

use bytes::Bytes;
use datafusion::common::config_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::runtime_env::RuntimeEnv;
use http::StatusCode;
use object_store::aws::{AwsAuthorizer, AwsCredentialProvider};
use object_store::client::{HttpClient, HttpRequest};
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// DataFusion's `ObjectStoreRegistry` cannot be downcast, so ours is found again by its address.
static REGISTRIES: Mutex<Vec<Weak<dyn AwsAccount>>> = Mutex::new(Vec::new());

/// The `ObjectStoreRegistry` of a runtime.
pub trait AwsAccount: Send + Sync {
    fn aws_client(&self) -> Result<AwsClient>;
}

pub fn register(registry: Weak<dyn AwsAccount>) {
    let mut all = REGISTRIES.lock().unwrap_or_else(PoisonError::into_inner);
    all.retain(|known| known.strong_count() > 0);
    all.push(registry);
}

#[derive(Debug, Clone)]
pub struct AwsClient {
    pub http: HttpClient,
    pub credentials: AwsCredentialProvider,
    pub region: String,
}

impl AwsClient {
    pub fn of(runtime: &RuntimeEnv) -> Result<Self> {
        let wanted = Arc::as_ptr(&runtime.object_store_registry);
        let all = REGISTRIES.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let registry =
            all.iter().find(|known| std::ptr::addr_eq(known.as_ptr(), wanted)).and_then(Weak::upgrade);
        registry.ok_or_else(|| config_datafusion_err!("this session has no keys for AWS"))?.aws_client()
    }

    pub fn endpoint(&self, service: &str) -> String {
        let country = if self.region.starts_with("cn-") { ".cn" } else { "" };
        format!("https://{service}.{}.amazonaws.com{country}", self.region)
    }

    /// With Signature Version 4.
    pub async fn sign(&self, service: &str, request: &mut HttpRequest) -> object_store::Result<()> {
        // The signer would panic.
        url::Url::parse(&request.uri().to_string()).map_err(failed)?;
        http::HeaderValue::try_from(format!("{service}{}", self.region)).map_err(failed)?;

        let credential = self.credentials.get_credential().await?;
        AwsAuthorizer::new(&credential, service, &self.region).authorize(request, None);
        Ok(())
    }

    /// Sends it once.
    pub async fn post(
        &self,
        service: &str,
        endpoint: &str,
        headers: &[(&str, &str)],
        body: String,
    ) -> object_store::Result<(StatusCode, Bytes)> {
        let scheme = if endpoint.contains("://") { "" } else { "https://" };
        let request = http::Request::post(format!("{scheme}{}/", endpoint.trim_end_matches('/')));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let mut request = request.body(body.into()).map_err(failed)?;
        self.sign(service, &mut request).await?;

        let (head, body) = self.http.execute(request).await.map_err(failed)?.into_parts();
        Ok((head.status, body.bytes().await.map_err(failed)?))
    }
}

fn failed(error: impl std::error::Error + Send + Sync + 'static) -> object_store::Error {
    object_store::Error::Generic { store: "AWS", source: Box::new(error) }
}
