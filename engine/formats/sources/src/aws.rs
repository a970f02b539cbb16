//! Signed requests to services of AWS other than S3, with the application's login.

use async_trait::async_trait;
use bytes::Bytes;
use datafusion::common::config_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::aws::{self, AssumedRole};
use http::StatusCode;
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::{HttpClient, HttpRequest};
use std::sync::{Arc, Mutex, PoisonError, Weak};

const DEFAULT_REGION: &str = "us-east-1";

/// DataFusion's `ObjectStoreRegistry` cannot be downcast, so ours is found again by its address.
static REGISTRIES: Mutex<Vec<Weak<dyn AwsAccount>>> = Mutex::new(Vec::new());

/// The `ObjectStoreRegistry` of a runtime.
pub trait AwsAccount: Send + Sync {
    fn aws_client(&self, identity: &AwsIdentity) -> Result<AwsClient>;
}

/// What a client's own settings say of who it is. By default it is the application.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AwsIdentity {
    pub profile: Option<String>,
    pub role: Option<AssumedRole>,
}

#[async_trait]
pub trait AwsLogin: std::fmt::Debug + Send + Sync {
    async fn credential(&self) -> object_store::Result<Arc<AwsCredential>>;

    /// That of the settings, the profile or the machine. For a server that is not AWS's, the last two count only with their keys.
    async fn region(&self, is_amazons: bool) -> Option<String>;
}

pub fn register(registry: Weak<dyn AwsAccount>) {
    let mut all = REGISTRIES.lock().unwrap_or_else(PoisonError::into_inner);
    all.retain(|known| known.strong_count() > 0);
    all.push(registry);
}

#[derive(Debug, Clone)]
pub struct AwsClient {
    pub http: HttpClient,
    pub login: Arc<dyn AwsLogin>,
    /// If the service's own settings name one.
    pub region: Option<String>,
}

impl AwsClient {
    pub fn of(runtime: &RuntimeEnv, identity: &AwsIdentity) -> Result<Self> {
        let wanted = Arc::as_ptr(&runtime.object_store_registry);
        Self::of_first(identity, |known| std::ptr::addr_eq(known.as_ptr(), wanted))
    }

    /// For a library's callback, which has no runtime at hand. A process serves one application.
    pub fn of_process(identity: &AwsIdentity) -> Result<Self> {
        Self::of_first(identity, |_| true)
    }

    fn of_first(identity: &AwsIdentity, is_meant: impl Fn(&&Weak<dyn AwsAccount>) -> bool) -> Result<Self> {
        let all = REGISTRIES.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let registry = all.iter().rev().filter(is_meant).find_map(Weak::upgrade);
        registry
            .ok_or_else(|| config_datafusion_err!("this session has no keys for AWS"))?
            .aws_client(identity)
    }

    /// `None` stands for AWS's own endpoint.
    pub async fn region_at(&self, endpoint: Option<&str>) -> String {
        let known = self.region.clone().or_else(|| Some(aws::region_of(endpoint?)?.to_owned()));
        let region = match known {
            Some(region) => Some(region),
            None => self.login.region(endpoint.is_none_or(aws::is_amazons)).await,
        };
        region.unwrap_or_else(|| DEFAULT_REGION.to_owned())
    }

    /// The one that is `named`, or else AWS's.
    pub async fn endpoint(&self, service: &str, named: Option<String>) -> String {
        match named {
            Some(named) if named.contains("://") => named,
            Some(named) => format!("https://{named}"),
            None => format!("https://{}", aws::host(service, &self.region_at(None).await)),
        }
    }

    /// With Signature Version 4.
    pub async fn sign(&self, service: &str, request: &mut HttpRequest) -> object_store::Result<()> {
        let address = request.uri().to_string();
        let region = self.region_at(Some(&address)).await;
        // The signer would panic.
        url::Url::parse(&address).map_err(failed)?;
        http::HeaderValue::try_from(format!("{service}{region}")).map_err(failed)?;

        let credential = self.login.credential().await?;
        AwsAuthorizer::new(&credential, service, &region).authorize(request, None);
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
        let request = http::Request::post(format!("{}/", endpoint.trim_end_matches('/')));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let mut request = request.body(body.into()).map_err(failed)?;
        self.sign(service, &mut request).await?;

        let (head, body) = self.http.execute(request).await.map_err(failed)?.into_parts();
        Ok((head.status, body.bytes().await.map_err(failed)?))
    }
}

/// That of Iceberg's `AssumeRoleAwsClientFactory`, among a catalog's properties.
pub fn role_of_catalog(properties: &crate::catalog::Properties) -> Option<AssumedRole> {
    let property = |name: &str| properties.get(&format!("client.assume-role.{name}")).cloned();
    Some(AssumedRole {
        arn: property("arn")?,
        session_name: property("session-name"),
        external_id: property("external-id"),
        duration: property("timeout-sec"),
        sts_region: property("region"),
        ..AssumedRole::default()
    })
}

fn failed(error: impl std::error::Error + Send + Sync + 'static) -> object_store::Error {
    object_store::Error::Generic { store: "AWS", source: Box::new(error) }
}
