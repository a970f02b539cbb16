//! How S3 is reached, as the environment tells other programs.

use super::Property;
use firesteel_common::aws::PROFILE;
use firesteel_common::settings::STORE;
use std::collections::BTreeMap;

/// Those of the AWS command line. The object store has options of the same names.
const VARIABLES: [&str; 7] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_REGION",
    "AWS_DEFAULT_REGION",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_S3",
];

/// What these variables say; `look_up` finds one.
pub fn environment(look_up: impl Fn(&str) -> Option<String>) -> Vec<Property> {
    let set = |variable: &&str| {
        let value = look_up(variable).filter(|value| !value.is_empty())?;
        let key = format!("{STORE}{}", variable.to_ascii_lowercase());
        Some(Property { key, value, origin: (*variable).to_owned() })
    };
    let ignored =
        look_up("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS").is_some_and(|v| v.eq_ignore_ascii_case("true"));
    let counts = |variable: &&&str| !(ignored && variable.starts_with("AWS_ENDPOINT_URL"));
    let profile = look_up("AWS_PROFILE").filter(|name| !name.is_empty());
    let profile = profile.map(|value| Property {
        key: format!("{STORE}{PROFILE}"),
        value,
        origin: "AWS_PROFILE".to_owned(),
    });
    VARIABLES.iter().filter(counts).filter_map(set).chain(profile).collect()
}

/// What of S3 comes from one place: a key opens nothing with another one's secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Key,
    Region,
    Endpoint,
    AllowHttp,
}

impl Part {
    fn of(property: &Property) -> Option<Self> {
        let option = property.key.strip_prefix(STORE)?.to_ascii_lowercase();
        match option.strip_prefix("aws_").unwrap_or(&option) {
            "access_key_id" | "secret_access_key" | "session_token" | "token" | PROFILE => Some(Self::Key),
            "region" | "default_region" => Some(Self::Region),
            "endpoint" | "endpoint_url" | "endpoint_url_s3" => Some(Self::Endpoint),
            "allow_http" => Some(Self::AllowHttp),
            _ => None,
        }
    }
}

/// What the variables say about parts that no layer of settings names; the strongest of these is the first.
pub fn unless_said(variables: &[Property], layers: &[Vec<Property>]) -> Vec<Property> {
    let said: BTreeMap<&str, &Property> =
        layers.iter().rev().flatten().map(|property| (property.key.as_str(), property)).collect();
    let named: Vec<Part> = said.values().filter_map(|property| Part::of(property)).collect();
    let unnamed = |property: &&Property| Part::of(property).is_some_and(|part| !named.contains(&part));
    let mut added: Vec<Property> = variables.iter().filter(unnamed).cloned().collect();
    // As in the URL of a table, http:// says itself that nothing is encrypted.
    let is_plain = |p: &&Property| Part::of(p) == Some(Part::Endpoint) && p.value.starts_with("http://");
    let plain = said.into_values().chain(&added).find(is_plain).map(|property| property.origin.clone());
    if let Some(origin) = plain.filter(|_| !named.contains(&Part::AllowHttp)) {
        added.push(Property { key: format!("{STORE}allow_http"), value: "true".to_owned(), origin });
    }
    added
}
