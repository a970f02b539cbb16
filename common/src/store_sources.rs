//! S3's keys, endpoint and region can be given in three places. Hadoop's settings are for S3 alone, and win
//! there over the general options, which come from `AWS_*` or `firesteel.store.aws_*`. A lake catalog's are
//! for its own tables.

use crate::hadoop::STORE_OPTION;
use crate::settings::STORE;

/// Each general option, and S3A's name for it.
const HADOOP_NAMES: [(&str, &str); 5] = [
    ("aws_access_key_id", "fs.s3a.access.key"),
    ("aws_secret_access_key", "fs.s3a.secret.key"),
    ("aws_session_token", "fs.s3a.session.token"),
    ("aws_endpoint", "fs.s3a.endpoint"),
    ("aws_region", "fs.s3a.endpoint.region"),
];

/// Hadoop's setting that gives way to this general option, if that is given in a stronger place.
pub fn overruled_by(key: &str) -> Option<String> {
    let option = key.strip_prefix(STORE)?;
    let (_, of_hadoop) = HADOOP_NAMES.iter().find(|(general, _)| general.eq_ignore_ascii_case(option))?;
    Some(format!("{STORE}{STORE_OPTION}{of_hadoop}"))
}
