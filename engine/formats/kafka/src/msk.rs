//! The IAM login of Amazon MSK. Its brokers take a presigned URL as an `OAUTHBEARER` token, also where Java's client says `AWS_MSK_IAM`.
//!
//! `aws-msk-iam-sasl-signer` makes the same token, but insists on a TLS stack of its own, whose C library takes minutes to build.

use crate::config::jaas_option;
use aws_credential_types::Credentials;
use aws_sigv4::http_request::{SignableBody, SignableRequest, SignatureLocation, SigningSettings, sign};
use aws_sigv4::sign::v4::SigningParams;
use data_encoding::BASE64URL_NOPAD;
use firesteel_common::aws::{self, AssumedRole};
use firesteel_sources::aws::{AwsClient, AwsIdentity};
use serde::{Deserialize, Serialize};
use std::error::Error;
use std::time::{Duration, SystemTime};

pub const MECHANISM: &str = "AWS_MSK_IAM";
/// Also in a package of another name, as Databricks has it.
pub const PACKAGE: &str = "amazon.msk.auth.iam.";
pub const LIFETIME: Duration = Duration::from_secs(900);

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MskLogin {
    /// As the names of the brokers have it.
    region: Option<String>,
    profile: Option<String>,
    role: Option<String>,
    session_name: Option<String>,
    external_id: Option<String>,
    sts_region: Option<String>,
}

impl MskLogin {
    pub fn new(servers: &str, jaas: &str) -> Self {
        Self {
            region: servers.split(',').find_map(|server| aws::region_of(server.trim())).map(str::to_owned),
            profile: jaas_option(jaas, "awsProfileName"),
            role: jaas_option(jaas, "awsRoleArn"),
            session_name: jaas_option(jaas, "awsRoleSessionName"),
            external_id: jaas_option(jaas, "awsRoleExternalId"),
            sts_region: jaas_option(jaas, "awsStsRegion"),
        }
    }

    pub async fn token(&self) -> Result<String, Box<dyn Error + Send + Sync>> {
        let Self { region, profile, role, session_name, external_id, sts_region } = self.clone();
        let role = role.map(|arn| AssumedRole {
            arn,
            session_name,
            external_id,
            sts_region,
            ..AssumedRole::default()
        });
        let client = AwsClient { region, ..AwsClient::of_process(&AwsIdentity { profile, role })? };
        let keys = client.login.credential().await?;
        let region = client.region_at(None).await;

        let mut settings = SigningSettings::default();
        settings.signature_location = SignatureLocation::QueryParams;
        settings.expires_in = Some(LIFETIME);
        let identity =
            Credentials::new(&keys.key_id, &keys.secret_key, keys.token.clone(), None, "firesteel").into();
        let parameters = SigningParams::builder()
            .identity(&identity)
            .region(&region)
            .name("kafka-cluster")
            .time(SystemTime::now())
            .settings(settings)
            .build()?;

        let mut url = url::Url::parse(&format!("https://{}/", aws::host("kafka", &region)))?;
        url.query_pairs_mut().append_pair("Action", "kafka-cluster:Connect");
        let request =
            SignableRequest::new("GET", url.as_str(), std::iter::empty(), SignableBody::Bytes(&[]))?;
        let (signature, _) = sign(request, &parameters.into())?.into_parts();
        url.query_pairs_mut().extend_pairs(signature.params()).append_pair("User-Agent", "firesteel");
        Ok(BASE64URL_NOPAD.encode(url.as_str().as_bytes()))
    }
}
