//! Makes the store of an address, with the options that its kind knows.

use crate::store::address::{self, Kind, Login};
use crate::store::conditional::Conditions;
use crate::store::hdfs::Hdfs;
use crate::store::options::Patience;
use crate::store::patience::{Connector, OnSuccess};
use crate::store::s3::Bucket;
use crate::store::s3::copy::PartCopier;
use crate::store::vended_keys::VendedKeys;
use crate::store::{StoreFactory, azure, google, s3};
use base64::prelude::{BASE64_STANDARD, Engine};
use firesteel_common::hadoop::StoreSettings;
use http::HeaderValue;
use http::header::{AUTHORIZATION, HeaderMap};
use object_store::http::HttpBuilder;
use object_store::{Certificate, ClientConfigKey, ClientOptions, Error, ObjectStore, Result};
use std::borrow::Cow;
use std::sync::Arc;
use url::{Position, Url};

/// All that a store is opened with.
pub struct Opening<'a> {
    /// What DataFusion tells stores apart by: scheme and authority.
    pub root: &'a Url,
    pub settings: &'a StoreSettings,
    pub patience: &'a Patience,
    pub factory: &'a StoreFactory,
    pub vended: Option<VendedKeys>,
    pub on_success: Option<OnSuccess>,
}

/// A store, and what `object_store` does not know of it.
#[derive(Debug)]
pub struct Opened {
    pub store: Arc<dyn ObjectStore>,
    pub copies: Copies,
    /// All parts of an upload but the last have to be of one size.
    pub has_equal_parts: bool,
    pub conditions: Conditions,
    /// Whether a listing can begin at a name.
    pub lists_from_offset: bool,
    pub bucket: Option<Arc<Bucket>>,
}

impl Opened {
    pub fn plain(store: Arc<dyn ObjectStore>) -> Self {
        Self {
            store,
            copies: Copies::Whole,
            has_equal_parts: false,
            conditions: Conditions::trusted(),
            lists_from_offset: true,
            bucket: None,
        }
    }
}

/// What one request to copy does.
#[derive(Debug)]
pub enum Copies {
    Whole,
    /// It refuses what is large.
    Limited(PartCopier),
    /// It may answer before the copy is there.
    Later,
}

/// Sets those of the options that a builder knows.
macro_rules! configured {
    ($builder:expr, $key:ty, $opening:expr) => {
        configured!($builder, $key, $opening, $opening.settings.options.iter())
    };
    ($builder:expr, $key:ty, $opening:expr, $options:expr) => {
        $options.filter_map(|(name, value)| Some((name.parse::<$key>().ok()?, value))).fold(
            $builder
                .with_client_options($crate::store::open::client_options(&[], "")?)
                .with_retry($crate::store::patience::retries($opening.patience)),
            |builder, (key, value)| builder.with_config(key, value),
        )
    };
}
pub(super) use configured;

/// `prefix` is that of the provider's own options. There is no limit on whole requests: see [`Connector`].
pub fn client_options(options: &[(String, String)], prefix: &str) -> Result<ClientOptions> {
    let known = options.iter().filter_map(|(name, value)| {
        Some((name.strip_prefix(prefix).unwrap_or(name).parse::<ClientConfigKey>().ok()?, value))
    });
    let client = known.fold(ClientOptions::new().with_timeout_disabled(), |client, (key, value)| {
        client.with_config(key, value)
    });

    // Beside the system's authorities, which SSL_CERT_FILE would replace.
    let Some(file) = std::env::var_os("AWS_CA_BUNDLE").filter(|file| !file.is_empty()) else {
        return Ok(client);
    };
    let unreadable = |why: String| Error::Generic {
        store: "TLS",
        source: format!("AWS_CA_BUNDLE names {}: {why}", file.display()).into(),
    };
    let pem = std::fs::read(&file).map_err(|error| unreadable(error.to_string()))?;
    let authorities = Certificate::from_pem_bundle(&pem).map_err(|error| unreadable(error.to_string()))?;
    Ok(authorities.into_iter().fold(client, ClientOptions::with_root_certificate))
}

impl Opening<'_> {
    pub fn client_options(&self, prefix: &str) -> Result<ClientOptions> {
        client_options(&self.settings.options, prefix)
    }

    pub fn connector(&self) -> Connector {
        Connector { silence: self.patience.silence, query: None, on_success: self.on_success.clone() }
    }

    pub fn open(&self, kind: Kind) -> Result<Opened> {
        match kind {
            Kind::S3 | Kind::Oss => s3::open(self),
            Kind::Google => google::open(self),
            Kind::Azure => azure::open(self),
            Kind::Hdfs => {
                // It counts as reached at once, so that a name service keeps its NameNodes.
                self.on_success.iter().for_each(OnSuccess::call);
                let store = Arc::new(Hdfs::new(self.root, &self.settings.options));
                Ok(Opened { has_equal_parts: true, ..Opened::plain(store) })
            }
            Kind::Http => self.http().map(Opened::plain),
        }
    }

    fn http(&self) -> Result<Arc<dyn ObjectStore>> {
        let root = self.root;
        let mut client = self.client_options("")?;
        let Login { user, password, query } = address::login(root);
        if !user.is_empty() || password.is_some() {
            let login = format!("{user}:{}", password.unwrap_or_default());
            let value = format!("Basic {}", BASE64_STANDARD.encode(login));
            let mut value = HeaderValue::try_from(value).unwrap_or(HeaderValue::from_static(""));
            value.set_sensitive(true);
            client = client.with_default_headers(HeaderMap::from_iter([(AUTHORIZATION, value)]));
        }
        if root.scheme() == "http" {
            // The address says itself that it is not encrypted; the other stores ask for it by option.
            client = client.with_allow_http(true);
        }

        let host = &root[Position::BeforeHost..Position::AfterPort];
        let builder = HttpBuilder::new()
            .with_client_options(client)
            .with_url(format!("{}://{host}", root.scheme()))
            .with_retry(super::patience::retries(self.patience))
            .with_http_connector(Connector { query: query.map(Cow::into_owned), ..self.connector() });
        Ok(Arc::new(builder.build()?))
    }
}
