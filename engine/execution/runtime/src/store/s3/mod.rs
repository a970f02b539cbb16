//! S3, and the stores that speak its protocol.

pub mod copy;
mod requests;

pub use requests::{Bucket, Signer, host_in};

use super::address::{CLOUDFLARE, S3Host};
use super::conditional::Conditions;
use super::keys::AnyKeys;
use super::open::{Copies, Opened, Opening, configured};
use super::patience::Layered;
use copy::PartCopier;
use firesteel_common::aws;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredentialProvider};
use object_store::client::{HttpClient, HttpConnector};
use object_store::{Error, Result};
use requests::{DEFAULT_REGION, Signing};
use std::sync::Arc;
use url::Position;

fn invalid(why: impl ToString) -> Error {
    Error::Generic { store: "S3", source: why.to_string().into() }
}

pub fn open(opening: &Opening<'_>) -> Result<Opened> {
    let Opening { root, settings, patience, .. } = *opening;
    let host = root.host_str().unwrap_or_default();
    let mut builder = configured!(AmazonS3Builder::new(), AmazonS3ConfigKey, opening);
    let mut endpoint = settings.s3_endpoint().map(str::to_owned);
    let mut region = settings.s3_region();

    let mut name = host;
    if root.scheme() == "https" {
        // An address that names the service means that one, whatever endpoint others have.
        let own = format!("https://{}", &root[Position::BeforeHost..Position::AfterPort]);
        builder =
            builder.with_config(AmazonS3ConfigKey::S3Endpoint, &own).with_virtual_hosted_style_request(false);
        endpoint = Some(own);
        region = S3Host::parse(host).map_or(Some("auto"), |host| host.region).or(region);
        name = root.username();
    }

    let signer = match opening.vended.as_ref().and_then(|keys| keys.for_s3()) {
        Some(keys) => Signer::Keys(keys),
        None => Signer::Login(opening.factory.login(settings.s3_login().map_err(invalid)?, settings)?),
    };
    let credentials: AwsCredentialProvider = match &signer {
        Signer::Keys(keys) => Arc::clone(keys),
        Signer::Login(login) => Arc::clone(login) as _,
    };

    let requests = settings.s3_requests().map_err(invalid)?;
    let is_amazons = endpoint.as_deref().is_none_or(aws::is_amazons);
    let mut bucket = Bucket::new(signer, region, &requests).map_err(invalid)?;
    bucket.is_amazons = is_amazons;
    bucket.requester_pays = settings.is_on(&["aws_request_payer", "request_payer"]);
    let bucket = Arc::new(bucket);

    // Its requests are signed with the keys of a session, which only the library has.
    let is_express = settings.is_on(&["aws_s3_express", "s3_express"]);
    let signed = Arc::clone(&bucket);
    let connector = Layered::above(opening.connector(), move |client| {
        let client = match is_express {
            true => client,
            false => HttpClient::new(Signing { client, bucket: Arc::clone(&signed) }),
        };
        HttpClient::new(AnyKeys::new(client, requests.deletes_one_by_one))
    });
    let store = builder
        .with_bucket_name(name)
        .with_region(region.unwrap_or(DEFAULT_REGION))
        .with_credentials(credentials)
        .with_skip_signature(false)
        .with_http_connector(connector.clone())
        .build()?;

    let has_customer_key =
        settings.option(&["aws_sse_customer_key_base64", "sse_customer_key_base64"]).is_some();
    let copies = match is_express || has_customer_key {
        true => Copies::Whole,
        false => Copies::Limited(PartCopier {
            store: store.clone(),
            client: connector.connect(&opening.client_options("aws_")?)?,
            bucket: name.to_owned(),
            part_bytes: patience.copy_part_bytes,
        }),
    };
    let is_cloudflares = endpoint.as_ref().is_some_and(|endpoint| endpoint.contains(CLOUDFLARE));
    let conditions = if requests.lacks_conditional_puts {
        Conditions::locked()
    } else if is_amazons || is_cloudflares {
        Conditions::trusted()
    } else {
        Conditions::probed()
    };
    Ok(Opened {
        copies,
        has_equal_parts: is_cloudflares,
        conditions,
        bucket: Some(bucket),
        ..Opened::plain(Arc::new(store))
    })
}
