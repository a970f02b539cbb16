//! Asks whichever catalog has handed out keys for the next ones.

use firesteel_sources::aws::AwsAccount;
use firesteel_sources::catalog::Properties;
use firesteel_sources::vended::{Grant, Protocol};
use futures::future::BoxFuture;

pub fn renew_keys<'a>(
    grant: &'a Grant,
    account: &'a dyn AwsAccount,
) -> BoxFuture<'a, Result<Properties, String>> {
    Box::pin(async move {
        match grant.request.protocol {
            Protocol::IcebergRest => {
                firesteel_iceberg::renew_keys(grant, account).await.map_err(|error| error.message)
            }
            Protocol::Settings => Ok(grant.keys.clone()),
            Protocol::Unity => {
                firesteel_unity::renew_keys(&grant.request).await.map_err(|error| error.to_string())
            }
        }
    })
}
