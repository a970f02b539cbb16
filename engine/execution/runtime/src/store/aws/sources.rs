//! One source of keys at a time, by `aws-config`.

use super::lending::Loans;
use super::transport::Transport;
use aws_config::profile::ProfileFileCredentialsProvider;
use aws_config::provider_config::ProviderConfig;
use aws_config::sts::AssumeRoleProvider;
use aws_config::{BehaviorVersion, ConfigLoader, Region};
use aws_credential_types::Credentials;
use aws_credential_types::provider::ProvideCredentials;
use aws_credential_types::provider::error::CredentialsError;
use aws_runtime::env_config::file::{EnvConfigFileKind, EnvConfigFiles};
use aws_types::os_shim_internal::{Env, Fs};
use firesteel_common::aws::{AssumedRole, LENT_KEYS, PROFILE, Source};
use firesteel_common::hadoop::StoreSettings;
use object_store::ClientOptions;
use object_store::aws::{AmazonS3Builder, AwsCredential};
use std::collections::{BTreeMap, HashMap};
use std::error::Error;
use std::time::{Duration, SystemTime};

const DEFAULT_REGION: &str = "us-east-1";
const METADATA_DISABLED: &str = "AWS_EC2_METADATA_DISABLED";
const METADATA_ENDPOINT: &str = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
const STS_ENDPOINT: &str = "AWS_ENDPOINT_URL_STS";

/// The variables of each source. But for the last of them, they are also options of stores in lower case.
const OF_WEB_IDENTITY: [&str; 5] = [
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    STS_ENDPOINT,
    "AWS_ENDPOINT_URL",
];
const OF_CONTAINER: [&str; 4] = [
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
];
const OF_INSTANCE: [&str; 3] =
    [METADATA_DISABLED, METADATA_ENDPOINT, "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"];

/// What this machine and the application's options say of logins.
pub struct Machine {
    variables: BTreeMap<&'static str, String>,
    profile: Option<String>,
    speaks_imds_v1: bool,
    transport: Transport,
    /// With the submission.
    pub(super) lent: Loans,
}

impl std::fmt::Debug for Machine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.variables.keys()).finish()
    }
}

pub(super) struct Found {
    pub keys: AwsCredential,
    pub expires_at: Option<SystemTime>,
    /// Of their profile.
    pub region: Option<String>,
}

pub(super) enum Missing {
    Absent,
    Failed(String),
}

impl From<Credentials> for Found {
    fn from(found: Credentials) -> Self {
        let keys = AwsCredential {
            key_id: found.access_key_id().to_owned(),
            secret_key: found.secret_access_key().to_owned(),
            token: found.session_token().map(str::to_owned),
        };
        Self { keys, expires_at: found.expiry(), region: None }
    }
}

impl From<CredentialsError> for Missing {
    fn from(error: CredentialsError) -> Self {
        match error {
            CredentialsError::CredentialsNotLoaded(_) => Self::Absent,
            other => Self::Failed(causes(&other)),
        }
    }
}

/// Without a server's own message, which may quote the request with its token.
fn causes(error: &(dyn Error + 'static)) -> String {
    let all = std::iter::successors(error.source(), |&error| error.source()).map(ToString::to_string);
    let mut told: Vec<String> = all
        .take_while(|text| !text.starts_with("Error {"))
        .map(|text| text.lines().next().unwrap_or_default().to_owned())
        .filter(|text| !["service error", "dispatch failure"].contains(&text.as_str()))
        .collect();
    told.dedup();
    firesteel_common::redacted(&told.join(": ")).into_owned()
}

impl Machine {
    pub fn new(settings: &StoreSettings, client: ClientOptions) -> Self {
        let mut variables = BTreeMap::new();
        for names in [&OF_WEB_IDENTITY[..], &OF_CONTAINER, &OF_INSTANCE] {
            for (at, name) in names.iter().enumerate() {
                let option = name.to_lowercase();
                let given = settings.given_option(&[&option, option.trim_start_matches("aws_")]);
                let given = given.filter(|_| at + 1 < names.len()).map(str::to_owned);
                let value = given.or_else(|| std::env::var(name).ok()).filter(|value| !value.is_empty());
                variables.extend(value.map(|value| (*name, value)));
            }
        }
        if let Some(endpoint) = settings.given_option(&["aws_metadata_endpoint", "metadata_endpoint"]) {
            variables.insert(METADATA_ENDPOINT, endpoint.to_owned());
            variables.remove(METADATA_DISABLED);
        }

        let lent = settings.given_option(&[LENT_KEYS]).and_then(|json| serde_json::from_str(json).ok());
        Self {
            variables,
            profile: settings.given_option(&[PROFILE]).map(str::to_owned),
            speaks_imds_v1: settings.is_on(&["aws_imdsv1_fallback", "imdsv1_fallback"]),
            transport: Transport::new(client),
            lent: lent.unwrap_or_default(),
        }
    }

    pub(super) fn names_metadata_service(&self) -> bool {
        self.variables.contains_key(METADATA_ENDPOINT)
    }

    fn has_metadata_service(&self) -> bool {
        !self.variables.get(METADATA_DISABLED).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The library's whole chain, in an environment in which only the source with these variables can answer.
    fn loader(&self, names: &[&'static str]) -> ConfigLoader {
        let mut variables = HashMap::new();
        if names != OF_INSTANCE {
            variables.insert(METADATA_DISABLED.to_owned(), "true".to_owned());
        }
        variables.extend(
            names.iter().filter_map(|name| Some(((*name).to_owned(), self.variables.get(name)?.clone()))),
        );

        let no_profiles = EnvConfigFiles::builder().with_contents(EnvConfigFileKind::Config, "").build();
        aws_config::defaults(BehaviorVersion::latest())
            .env(Env::from(variables))
            .profile_files(no_profiles)
            .http_client(self.transport.clone())
    }

    /// `region` is that of STS.
    pub(super) async fn find(&self, source: &Source, region: Option<String>) -> Result<Found, Missing> {
        let has = |names: &[&str]| names.iter().any(|name| self.variables.contains_key(name));
        let names = match source {
            Source::Keys(keys) => {
                let token = keys.token.as_ref().map(|token| token.expose().to_owned());
                let keys = AwsCredential {
                    key_id: keys.id.clone(),
                    secret_key: keys.secret.expose().to_owned(),
                    token,
                };
                return Ok(Found { keys, expires_at: None, region: None });
            }
            Source::Profile { name, file } => {
                return self.of_profile(name.as_deref(), file.as_deref(), region).await;
            }
            Source::WebIdentity if has(&OF_WEB_IDENTITY[..1]) => &OF_WEB_IDENTITY[..],
            Source::Container if has(&OF_CONTAINER[..2]) => &OF_CONTAINER,
            Source::Instance if self.has_metadata_service() && self.speaks_imds_v1 => {
                return self.of_imds_v1().await;
            }
            Source::Instance if self.has_metadata_service() => &OF_INSTANCE,
            _ => return Err(Missing::Absent),
        };

        let region = Region::new(region.unwrap_or_else(|| DEFAULT_REGION.to_owned()));
        let provider = self.loader(names).region(region).load().await.credentials_provider();
        Ok(provider.ok_or(Missing::Absent)?.provide_credentials().await?.into())
    }

    /// AWS's library speaks only version 2.
    async fn of_imds_v1(&self) -> Result<Found, Missing> {
        let failed = |error: object_store::Error| Missing::Failed(error.to_string());
        let builder = AmazonS3Builder::new().with_bucket_name("unused").with_imdsv1_fallback();
        let builder = self
            .variables
            .get(METADATA_ENDPOINT)
            .into_iter()
            .fold(builder, AmazonS3Builder::with_metadata_endpoint);
        let keys = builder.build().map_err(failed)?.credentials().get_credential().await.map_err(failed)?;

        let keys = AwsCredential {
            key_id: keys.key_id.clone(),
            secret_key: keys.secret_key.clone(),
            token: keys.token.clone(),
        };
        // The service hands out new keys five minutes before the old ones end.
        Ok(Found { keys, expires_at: Some(SystemTime::now() + Duration::from_secs(300)), region: None })
    }

    /// Profiles are read with this process's own variables, which say where their files are.
    async fn of_profile(
        &self,
        name: Option<&str>,
        file: Option<&str>,
        region: Option<String>,
    ) -> Result<Found, Missing> {
        let files = match file {
            Some(file) => EnvConfigFiles::builder().with_file(EnvConfigFileKind::Credentials, file).build(),
            None => EnvConfigFiles::default(),
        };
        let selected = name.map(|name| name.to_owned().into());
        let profiles = aws_config::profile::load(&Fs::real(), &Env::real(), &files, selected).await;
        let profiles = profiles.map_err(|error| Missing::Failed(format!("{error}: {}", causes(&error))))?;
        let own_region =
            profiles.get_profile(profiles.selected_profile()).ok_or(Missing::Absent)?.get("region");
        let own_region = own_region.map(str::to_owned);

        let region = Region::new(region.or(own_region.clone()).unwrap_or_else(|| DEFAULT_REGION.to_owned()));
        let config = ProviderConfig::without_region()
            .with_region(Some(region))
            .with_http_client(self.transport.clone());
        let provider = ProfileFileCredentialsProvider::builder()
            .configure(&config)
            .profile_files(files)
            .profile_name(profiles.selected_profile());
        let found = Found::from(provider.build().provide_credentials().await?);
        Ok(Found { region: own_region, ..found })
    }

    /// A setting of the profile that the AWS command line would take. With a service, that of its `services` section comes first.
    pub async fn profile_setting(&self, service: Option<&str>, name: &str) -> Option<String> {
        let selected = self.profile.clone().map(Into::into);
        let profiles =
            aws_config::profile::load(&Fs::real(), &Env::real(), &EnvConfigFiles::default(), selected)
                .await
                .ok()?;
        let of_service = || {
            let key = aws_runtime::env_config::property::PropertiesKey::builder()
                .section_key("services")
                .section_name(profiles.get("services")?)
                .property_name(service?)
                .sub_property_name(name);
            profiles.other_sections().get(&key.build().ok()?).cloned()
        };
        of_service().or_else(|| profiles.get(name).map(str::to_owned))
    }

    /// That of the profile, if the server is AWS's, or else that of the machine.
    pub(super) async fn region(&self, is_amazons: bool) -> Option<String> {
        if is_amazons && let Some(region) = self.profile_setting(None, "region").await {
            return Some(region);
        }
        if !self.has_metadata_service() {
            return None;
        }
        self.loader(&OF_INSTANCE).no_credentials().load().await.region().map(ToString::to_string)
    }

    pub(super) async fn assume(
        &self,
        role: &AssumedRole,
        base: Found,
        region: Option<String>,
    ) -> Result<Found, String> {
        let failed = |why: String| format!("cannot assume the role {}: {why}", role.arn);
        let endpoint = role.sts_endpoint.as_ref().or(self.variables.get(STS_ENDPOINT));
        let of_endpoint =
            endpoint.and_then(|endpoint| firesteel_common::aws::region_of(endpoint)).map(str::to_owned);
        let region =
            role.sts_region.clone().or(of_endpoint).or(region).unwrap_or_else(|| DEFAULT_REGION.to_owned());

        let AwsCredential { key_id, secret_key, token } = base.keys;
        let mut loader = self.loader(&[]).region(Region::new(region)).credentials_provider(Credentials::new(
            key_id,
            secret_key,
            token,
            None,
            "firesteel",
        ));
        if let Some(endpoint) = endpoint {
            let scheme = if endpoint.contains("://") { "" } else { "https://" };
            loader = loader.endpoint_url(format!("{scheme}{endpoint}"));
        }

        let mut provider = AssumeRoleProvider::builder(&role.arn)
            .configure(&loader.load().await)
            .session_name(role.session_name.as_deref().unwrap_or("firesteel"));
        if let Some(text) = &role.duration {
            let duration = text.parse().map(Duration::from_secs).or_else(|_| humantime::parse_duration(text));
            provider = provider
                .session_length(duration.map_err(|_| failed("its duration has to be like 30m".to_owned()))?);
        }
        if let Some(id) = &role.external_id {
            provider = provider.external_id(id);
        }
        if let Some(policy) = &role.policy {
            provider = provider.policy(policy);
        }
        let keys =
            provider.build().await.provide_credentials().await.map_err(|error| failed(causes(&error)))?;
        Ok(Found { region: base.region, ..keys.into() })
    }
}
