//! Who asks AWS, and in which region: what an application's settings say of it. The engine finds the keys.

use crate::Secret;
use crate::hadoop::StoreSettings;
use std::fmt;

/// The option of stores with the submitter's `AWS_PROFILE`. Older releases pass over options that begin so.
pub const PROFILE: &str = "hadoop.aws.profile";
/// The option with the keys that the submitter's machine has found, for workers that cannot.
pub const LENT_KEYS: &str = "hadoop.aws.lent.keys";

const KEY_ID: [&str; 2] = ["aws_access_key_id", "access_key_id"];
const SECRET_KEY: [&str; 2] = ["aws_secret_access_key", "secret_access_key"];
const TOKEN: [&str; 4] = ["aws_session_token", "aws_token", "session_token", "token"];
const REGION: [&str; 2] = ["aws_region", "region"];
const DEFAULT_REGION: [&str; 2] = ["aws_default_region", "default_region"];

const PROVIDERS: &str = "fs.s3a.aws.credentials.provider";
/// Of the providers whose work is done here. A vendor may have put a prefix before them.
const PACKAGES: [&str; 3] = ["org.apache.hadoop.", "com.amazonaws.", "software.amazon."];
const ROLE: &str = "fs.s3a.assumed.role.";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keys {
    pub id: String,
    pub secret: Secret,
    pub token: Option<Secret>,
}

/// A place where keys may be found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    Keys(Keys),
    /// Without a name it is the default profile; without a file, those of the AWS command line are read.
    Profile {
        name: Option<String>,
        file: Option<String>,
    },
    WebIdentity,
    Container,
    Instance,
}

/// A role of IAM, which is assumed with the keys that were found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AssumedRole {
    pub arn: String,
    pub session_name: Option<String>,
    pub external_id: Option<String>,
    pub policy: Option<String>,
    /// In seconds, or like `30m`.
    pub duration: Option<String>,
    pub sts_endpoint: Option<String>,
    pub sts_region: Option<String>,
}

/// How a client gets its keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoginChain {
    /// The first that has keys counts.
    pub sources: Vec<Source>,
    /// The user has chosen the sources. So one that fails is an error, and no reason to sign as somebody else.
    pub is_named: bool,
    /// Requests are not signed where no source has keys.
    pub may_be_anonymous: bool,
    pub role: Option<AssumedRole>,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Keys(_) => f.write_str("the given keys"),
            Self::Profile { name, file } => {
                write!(f, "the profile {}", name.as_deref().unwrap_or("default"))?;
                file.iter().try_for_each(|file| write!(f, " in {file}"))
            }
            Self::WebIdentity => f.write_str("the web identity"),
            Self::Container => f.write_str("the container's role"),
            Self::Instance => f.write_str("the machine's role"),
        }
    }
}

impl LoginChain {
    fn named(sources: Vec<Source>) -> Self {
        Self { sources, is_named: true, ..Self::default() }
    }

    pub fn of_profile(name: &str) -> Self {
        Self::named(vec![Source::Profile { name: Some(name.to_owned()), file: None }])
    }
}

fn keys<'a>(option: impl Fn(&[&str]) -> Option<&'a str>) -> Result<Option<Source>, String> {
    match (option(&KEY_ID), option(&SECRET_KEY)) {
        (None, None) => Ok(None),
        (Some(id), Some(secret)) => {
            let token = option(&TOKEN).map(Secret::new);
            Ok(Some(Source::Keys(Keys { id: id.to_owned(), secret: Secret::new(secret), token })))
        }
        (Some(_), None) => Err("an access key id is given without its secret access key".to_owned()),
        (None, Some(_)) => Err("a secret access key is given without its access key id".to_owned()),
    }
}

impl StoreSettings {
    /// Those of S3A's settings, or else the general ones.
    fn s3_keys(&self) -> Result<Option<Source>, String> {
        keys(|names| self.option(names))
    }

    /// Those of `AWS_ACCESS_KEY_ID` or of `firesteel.store.aws_access_key_id`.
    fn general_keys(&self) -> Result<Option<Source>, String> {
        keys(|names| self.given_option(names))
    }

    /// AWS's default chain, in the order of its SDK for Java. S3A's keys stand before the machine's role,
    /// so that a team with one pair of keys need not give it twice.
    fn default_chain(&self) -> Result<LoginChain, String> {
        if let Some(keys) = self.general_keys()? {
            return Ok(LoginChain::named(vec![keys]));
        }
        if let Some(name) = self.given_option(&[PROFILE]) {
            return Ok(LoginChain::of_profile(name));
        }

        let mut sources =
            vec![Source::WebIdentity, Source::Profile { name: None, file: None }, Source::Container];
        sources.push(self.s3_keys()?.unwrap_or(Source::Instance));
        Ok(LoginChain { sources, ..LoginChain::default() })
    }

    /// For Glue, MSK and signed REST catalogs, which Hadoop's providers do not concern.
    pub fn service_login(&self) -> Result<LoginChain, String> {
        self.default_chain()
    }

    /// As in Hadoop, a role counts only with its provider.
    pub fn s3_login(&self) -> Result<LoginChain, String> {
        if self.is_on(&["aws_skip_signature", "skip_signature"]) {
            return Ok(LoginChain { may_be_anonymous: true, ..LoginChain::named(Vec::new()) });
        }
        let providers = self.hadoop(PROVIDERS).unwrap_or_default();
        if !providers.ends_with(".AssumedRoleCredentialProvider") || providers.contains(',') {
            return self.chain_of(providers);
        }

        let setting = |name: &str| self.hadoop(&format!("{ROLE}{name}")).map(str::to_owned);
        let role = AssumedRole {
            arn: setting("arn").ok_or_else(|| format!("this store also needs spark.hadoop.{ROLE}arn"))?,
            session_name: setting("session.name"),
            external_id: setting("external.id"),
            policy: setting("policy"),
            duration: setting("session.duration").or(Some("30m".to_owned())),
            sts_endpoint: setting("sts.endpoint"),
            sts_region: setting("sts.endpoint.region"),
        };
        let base = self.chain_of(&setting("credentials.provider").unwrap_or_default())?;
        Ok(LoginChain { role: Some(role), ..base })
    }

    /// `providers` are the names of classes, with commas between them.
    fn chain_of(&self, providers: &str) -> Result<LoginChain, String> {
        if providers.is_empty() {
            return self
                .s3_keys()?
                .map_or_else(|| self.default_chain(), |keys| Ok(LoginChain::named(vec![keys])));
        }

        let mut chain = LoginChain::named(Vec::new());
        for class in providers.split_terminator(',').map(str::trim) {
            let (package, name) = class.rsplit_once('.').unwrap_or_default();
            let is_known = PACKAGES.iter().any(|known| package.contains(known));
            let is = |starts: &[&str]| is_known && starts.iter().any(|start| name.starts_with(start));
            if is(&["Anonymous"]) {
                chain.may_be_anonymous = true;
                break;
            } else if is(&["TemporaryAWS"]) && self.option(&TOKEN).is_none() {
                // Without a token, S3A goes on to the next provider.
            } else if is(&["SimpleAWS", "TemporaryAWS"]) {
                chain.sources.extend(self.s3_keys()?);
            } else if is(&["EnvironmentVariable"]) {
                chain.sources.extend(self.general_keys()?);
            } else if is(&["Default"]) {
                let default = self.default_chain()?;
                chain.is_named &= default.is_named;
                chain.sources.extend(default.sources);
            } else if is(&["Profile"]) {
                let name = self.hadoop("fs.s3a.auth.profile.name").or(self.given_option(&[PROFILE]));
                let file = self.hadoop("fs.s3a.auth.profile.file");
                chain
                    .sources
                    .push(Source::Profile { name: name.map(str::to_owned), file: file.map(str::to_owned) });
            } else if is(&["WebIdentityToken"]) {
                chain.sources.push(Source::WebIdentity);
            } else if is(&["Container"]) {
                chain.sources.push(Source::Container);
            } else if is(&["IAMInstance", "EC2Container"]) {
                chain.sources.extend([Source::Container, Source::Instance]);
            } else if is(&["InstanceProfile"]) {
                chain.sources.push(Source::Instance);
            } else {
                return Err(format!(
                    "{PROVIDERS} names {class}, which is not supported; give that identity's keys as fs.s3a.access.key, \
                     secret.key and session.token"
                ));
            }
        }

        if chain.sources.is_empty() && !chain.may_be_anonymous {
            return Err(format!(
                "{PROVIDERS} names only providers whose keys are not given: fs.s3a.access.key and secret.key, or \
                 AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
            ));
        }
        Ok(chain)
    }

    /// An endpoint of AWS takes only signatures for its own region.
    pub fn s3_region(&self) -> Option<&str> {
        let of_endpoint = self.s3_endpoint().and_then(region_of);
        of_endpoint.or(self.option(&REGION)).or(self.option(&DEFAULT_REGION))
    }

    /// That of `AWS_REGION`, or of `firesteel.store.aws_region`.
    pub fn general_region(&self) -> Option<&str> {
        self.given_option(&REGION).or(self.given_option(&DEFAULT_REGION))
    }
}

/// Of a URL, or of an address without a scheme.
fn host_of(endpoint: &str) -> &str {
    let address = endpoint.split_once("://").map_or(endpoint, |(_, address)| address);
    address.split([':', '/']).next().unwrap_or_default()
}

pub fn is_amazons(endpoint: &str) -> bool {
    [".amazonaws.com", ".amazonaws.com.cn", ".api.aws"].iter().any(|end| host_of(endpoint).ends_with(end))
}

/// The region in the name of one of AWS's hosts, such as `s3.eu-west-1.amazonaws.com`.
pub fn region_of(endpoint: &str) -> Option<&str> {
    let is_region = |label: &&str| {
        let parts: Vec<&str> = label.split('-').collect();
        let Some((number, words)) = parts.split_last() else { return false };
        (2..=3).contains(&words.len())
            && number.parse::<u8>().is_ok()
            && words.iter().all(|word| word.len() > 1 && word.bytes().all(|byte| byte.is_ascii_lowercase()))
    };
    let labels = host_of(endpoint).rsplit('.').map(|label| label.strip_prefix("s3-").unwrap_or(label));
    labels.take(6).find(is_region).filter(|_| is_amazons(endpoint))
}

/// The public host of a service.
pub fn host(service: &str, region: &str) -> String {
    let country = if region.starts_with("cn-") { ".cn" } else { "" };
    format!("{service}.{region}.amazonaws.com{country}")
}
