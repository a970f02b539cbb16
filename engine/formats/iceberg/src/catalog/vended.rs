//! The keys that a REST catalog hands out with a table.

use super::rest_client::RestClient;
use firesteel_lake::error::storage;
use firesteel_lake::{Properties, Result};
use firesteel_sources::aws::AwsAccount;
use firesteel_sources::vended::{self, Grant, KeyRequest, Protocol};
use http::Method;
use serde_json::Value;

/// `answer` is a `LoadTableResult`, and `path` loads the table again.
pub fn install_keys(client: &RestClient, path: &str, answer: &Value) {
    let metadata = &answer["metadata"];
    let own = [
        &metadata["location"],
        &metadata["properties"]["write.data.path"],
        &metadata["properties"]["write.metadata.path"],
    ];
    let own = Vec::from_iter(own.into_iter().filter_map(Value::as_str));

    // Servers name a whole bucket for keys that are good for this table alone.
    let elsewhere = credentials(answer).map(|(prefix, _)| prefix);
    let elsewhere = elsewhere.filter(|prefix| !own.iter().any(|location| covers(prefix, location)));

    let request = KeyRequest {
        protocol: Protocol::IcebergRest,
        catalog: client.name.clone(),
        properties: Properties::clone(&client.properties),
        path: path.to_owned(),
        body: Value::Null,
    };
    for prefix in elsewhere.chain(own.iter().copied()) {
        let handed_out = keys_for(prefix, answer);
        let mut keys = client.store_properties();
        let mut request = request.clone();
        match handed_out.keys().any(|name| vended::is_key(name)) {
            true => keys.retain(|name, _| !is_part_of_key(name)),
            false => request.protocol = Protocol::Settings,
        }
        keys.extend(handed_out);
        match Grant::new(prefix, keys, request) {
            Some(grant) => _ = grant.install(),
            None => vended::withdraw(|grant| grant.prefix == prefix.trim_end_matches('/')),
        }
    }
}

pub async fn renew_keys(grant: &Grant, account: &dyn AwsAccount) -> Result<Properties> {
    let KeyRequest { catalog, properties, path, .. } = &grant.request;
    let uri = properties.get("uri").map_or("", |uri| uri.trim().trim_end_matches('/')).to_owned();
    let client = RestClient::new(catalog, uri, properties.clone(), |identity| {
        account.aws_client(identity).map_err(storage)
    })?;

    // A table that is being created cannot be loaded, and older servers have no endpoint for keys alone.
    let alone = client.call(Method::GET, &format!("{path}/credentials"), None, None).await.ok().flatten();
    let answer =
        match alone.filter(|answer| credentials(answer).any(|(prefix, _)| covers(prefix, &grant.prefix))) {
            Some(answer) => answer,
            None => client.call(Method::GET, path, None, None).await?.unwrap_or_default(),
        };

    let mut keys = grant.keys.clone();
    keys.retain(|name, _| !is_part_of_key(name));
    keys.extend(keys_for(&grant.prefix, &answer));
    Ok(keys)
}

fn is_part_of_key(name: &str) -> bool {
    vended::is_key(name) || ["secret", "token", "expires-at"].iter().any(|part| name.contains(part))
}

fn credentials(answer: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let all = answer["storage-credentials"].as_array().into_iter().flatten();
    all.filter_map(|credential| Some((credential["prefix"].as_str()?, &credential["config"])))
}

fn covers(prefix: &str, directory: &str) -> bool {
    format!("{directory}/").starts_with(prefix)
}

/// The credential with the longest prefix wins over the table's `config`.
fn keys_for(directory: &str, answer: &Value) -> Properties {
    let longest = credentials(answer)
        .filter(|(prefix, _)| covers(prefix, directory))
        .max_by_key(|(prefix, _)| prefix.len());
    let configs = [&answer["config"]].into_iter().chain(longest.map(|(_, config)| config));
    let pairs = configs.filter_map(Value::as_object).flatten();
    pairs.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))).collect()
}
