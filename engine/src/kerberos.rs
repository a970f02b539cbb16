//! Kerberos for HDFS and metastores. The ticket stays where `submit` runs: drivers and executors get delegation tokens, or a keytab with
//! which each logs in by itself.

use crate::settings::Settings;
use base64::prelude::{BASE64_STANDARD, Engine};
use firesteel_common::hadoop::{self, DELEGATION_TOKENS};
use firesteel_hive::ThriftClient;
use hadoop_native::security::user::{Credentials, SerializedFormat, Token, User};
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::Path;
use url::Url;

type Conf = BTreeMap<String, String>;

/// Returns the settings that the application needs besides. A server that gives no token fails only who uses it.
/// `renewer` may renew the tokens of HDFS in the user's place.
pub async fn log_in(
    conf: &Conf,
    fetches_tokens: bool,
    renewer: Option<&str>,
) -> Result<Conf, Box<dyn Error>> {
    let mut added = Conf::new();
    // A scheduler such as Oozie may have fetched them.
    let mut tokens = Token::from_token_file_env();
    // Those of a YARN container are for its application master alone.
    tokens.retain(|token| !token.kind().starts_with("YARN_"));
    if tokens.is_empty() {
        let user = User::get_user_info(None, true).real_user.ok_or("there is no valid Kerberos ticket")?;
        if fetches_tokens {
            tokens = fetch_tokens(conf, &user, renewer.unwrap_or(&user)).await?;
        }
        added.insert(format!("spark.hadoop.{}", hadoop::USER), user);
    }

    let mut credentials = Credentials::new();
    for (index, token) in tokens.into_iter().enumerate() {
        credentials.add_token(index.to_string(), token);
    }
    if fetches_tokens && !credentials.is_empty() {
        added.insert(
            DELEGATION_TOKENS.to_owned(),
            BASE64_STANDARD.encode(credentials.to_bytes(SerializedFormat::Writable)),
        );
    }
    Ok(added)
}

async fn fetch_tokens(conf: &Conf, user: &str, renewer: &str) -> Result<Vec<Token>, Box<dyn Error>> {
    let mut tokens = Vec::new();
    let options = Settings::parse(conf)?.store_options;
    for root in file_systems(conf).iter().filter(|_| hadoop::hdfs_needs_kerberos(conf)) {
        match firesteel_runtime::store::delegation_tokens(root, &options, renewer).await {
            Ok(more) => tokens.extend(more),
            Err(error) => eprintln!("no delegation token: {error}"),
        }
    }

    let metastores = BTreeSet::from_iter(
        conf.values().map(|uris| uris.trim()).filter(|uris| uris.starts_with("thrift://")),
    );
    for uris in metastores.into_iter().filter(|_| hadoop::metastore_needs_kerberos(conf)) {
        match ThriftClient::new(uris.to_owned(), conf).delegation_token(user).await {
            Ok(token) => tokens.push(token),
            Err(error) => eprintln!("no delegation token: {error}"),
        }
    }
    Ok(tokens)
}

/// Each HDFS that a setting names, such as `fs.defaultFS` and `spark.kerberos.access.hadoopFileSystems`.
fn file_systems(conf: &Conf) -> BTreeSet<Url> {
    let urls = conf.values().flat_map(|value| value.split(',')).filter_map(|url| Url::parse(url.trim()).ok());
    urls.filter(|url| url.scheme() == "hdfs" && url.has_host()).filter_map(|url| url.join("/").ok()).collect()
}

/// Shows the application's keytab to MIT's library, and its tokens to `hdfs-native`. Both read only files that variables name.
///
/// # Safety
/// No other thread may use the environment meanwhile.
pub unsafe fn use_login(conf: &Conf, scratch_dir: &Path) -> Result<(), Box<dyn Error>> {
    if let Some(keytab) = conf.get(hadoop::keytab::KEYTAB) {
        let path = firesteel_os::secret_file(&BASE64_STANDARD.decode(keytab)?, scratch_dir)?;
        // The library takes a ticket when it needs one, and a new one before that ends.
        // SAFETY: by the caller.
        unsafe {
            std::env::set_var("KRB5_CLIENT_KTNAME", format!("FILE:{}", path.display()));
            std::env::set_var("KRB5CCNAME", "MEMORY:firesteel");
        }
    }

    let Some(tokens) = conf.get(DELEGATION_TOKENS) else { return Ok(()) };
    let path = firesteel_os::secret_file(&BASE64_STANDARD.decode(tokens)?, scratch_dir)?;

    // SAFETY: by the caller.
    unsafe { std::env::set_var("HADOOP_TOKEN_FILE_LOCATION", path) };
    Ok(())
}
