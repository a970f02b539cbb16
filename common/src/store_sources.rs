//! S3's keys, endpoint and region can be given in three places. Hadoop's settings are for S3 alone, and win there over the general
//! options, which come from `AWS_*` or `firesteel.store.aws_*`. A lake catalog's are for its own tables.

use crate::aws::PROFILE;
use crate::hadoop::STORE_OPTION;
use crate::settings::STORE;
use std::collections::BTreeMap;

/// A general option, S3A's name for it, and those of Iceberg's and Paimon's catalogs.
struct Names {
    general: &'static str,
    of_hadoop: &'static str,
    of_catalogs: &'static [&'static str],
}

const KEY_ID: Names = Names {
    general: "aws_access_key_id",
    of_hadoop: "fs.s3a.access.key",
    of_catalogs: &["s3.access-key-id", "s3.access-key"],
};
const SECRET_KEY: Names = Names {
    general: "aws_secret_access_key",
    of_hadoop: "fs.s3a.secret.key",
    of_catalogs: &["s3.secret-access-key", "s3.secret-key"],
};
const TOKEN: Names = Names {
    general: "aws_session_token",
    of_hadoop: "fs.s3a.session.token",
    of_catalogs: &["s3.session-token"],
};
const ENDPOINT: Names =
    Names { general: "aws_endpoint", of_hadoop: "fs.s3a.endpoint", of_catalogs: &["s3.endpoint"] };
const REGION: Names = Names {
    general: "aws_region",
    of_hadoop: "fs.s3a.endpoint.region",
    of_catalogs: &["client.region", "s3.region"],
};

const ALL: [Names; 5] = [KEY_ID, SECRET_KEY, TOKEN, ENDPOINT, REGION];

type Conf = BTreeMap<String, String>;

/// Hadoop's setting that gives way to this general option, if that is given in a stronger place.
pub fn overruled_by(key: &str) -> Option<String> {
    let option = key.strip_prefix(STORE)?;
    let names = ALL.iter().find(|names| names.general.eq_ignore_ascii_case(option))?;
    Some(format!("{STORE}{STORE_OPTION}{}", names.of_hadoop))
}

/// The catalog that this setting tells how to reach S3.
pub fn catalog_of(key: &str) -> Option<&str> {
    let (catalog, name) = key.strip_prefix("spark.sql.catalog.")?.split_once('.')?;
    ALL.iter().any(|names| names.of_catalogs.contains(&name)).then_some(catalog)
}

impl Names {
    fn given<'a>(&self, conf: &'a Conf) -> Option<&'a String> {
        let is_it = |key: &str| {
            let Some(option) = key.strip_prefix(STORE).map(str::to_lowercase) else { return false };
            let short = option.trim_start_matches("aws_").trim_start_matches("default_");
            option.strip_prefix(STORE_OPTION) == Some(self.of_hadoop)
                || short.trim_end_matches("_s3").trim_end_matches("_url")
                    == self.general.trim_start_matches("aws_")
        };
        conf.iter().rfind(|(key, value)| is_it(key) && !value.is_empty()).map(|(_, value)| value)
    }

    fn of_catalog<'a>(&self, conf: &'a Conf, catalog: &str) -> Option<&'a String> {
        self.of_catalogs.iter().find_map(|name| conf.get(&format!("spark.sql.catalog.{catalog}.{name}")))
    }
}

/// Earlier releases took a catalog's settings for all of S3. So those of the first catalog still fill in what nothing else says,
/// unless other keys or a profile show that another store is meant.
pub fn from_catalogs(conf: &Conf) -> Vec<(String, String)> {
    let Some(catalog) = conf.keys().find_map(|key| catalog_of(key)) else { return Vec::new() };
    let given_id = KEY_ID.given(conf);
    let names_profile = conf.contains_key(&format!("{STORE}{PROFILE}"));
    if names_profile
        || given_id.zip(KEY_ID.of_catalog(conf, catalog)).is_some_and(|(given, own)| given != own)
    {
        return Vec::new();
    }

    let keys = [KEY_ID, SECRET_KEY, TOKEN].into_iter().filter(|_| given_id.is_none());
    let others = [ENDPOINT, REGION].into_iter().filter(|names| names.given(conf).is_none());
    let mut options = Vec::new();
    for names in keys.chain(others) {
        let Some(mut value) = names.of_catalog(conf, catalog).cloned() else { continue };
        if names.general == ENDPOINT.general && !value.contains("://") {
            value.insert_str(0, "https://");
        } else if names.general == ENDPOINT.general && value.starts_with("http://") {
            options.push((format!("{STORE}allow_http"), "true".to_owned()));
        }
        options.push((format!("{STORE}{}", names.general), value));
    }
    options
}
