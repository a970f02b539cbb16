//! Keys of S3: who needs them, and those that do not last (`aws configure export-credentials` tells until when they do).

use crate::display;
use std::time::{Duration, SystemTime};

/// With less than that left, many an application would lose its tables on the way.
const SHORT: Duration = Duration::from_secs(15 * 60);

/// What to warn of, if the application is given this token and `look_up` tells the environment.
pub fn expiry(
    token: Option<&str>,
    look_up: impl Fn(&str) -> Option<String>,
    now: SystemTime,
) -> Option<String> {
    // Whatever else is exported, this application has other keys.
    token.filter(|&token| look_up("AWS_SESSION_TOKEN").as_deref() == Some(token))?;
    let text = look_up("AWS_CREDENTIAL_EXPIRATION")?;
    let end =
        humantime::parse_rfc3339_weak(text.trim().trim_end_matches("+00:00").trim_end_matches('Z')).ok()?;
    match end.duration_since(now) {
        Err(_) => {
            Some(format!("the AWS keys in the environment have expired (AWS_CREDENTIAL_EXPIRATION={text})"))
        }
        Ok(left) if left < SHORT => Some(format!(
            "the AWS keys in the environment expire in {}, and a running application keeps those that it was submitted with",
            display::duration(left)
        )),
        Ok(_) => None,
    }
}

/// Whether a script or a setting has an address in S3, or names a metastore, whose tables may be there.
pub fn names_s3(text: &str) -> bool {
    ["s3://", "s3a://", ".amazonaws.com/", "thrift://", "AWSGlueDataCatalog", "GlueCatalog", "msk.auth.iam"]
        .iter()
        .any(|part| text.contains(part))
}

pub fn names_google(text: &str) -> bool {
    text.contains("gs://")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_are_about_to_expire_are_told() {
        let now = humantime::parse_rfc3339("2026-12-22T01:00:00Z").unwrap();
        let told = |token: &str, until: &str| {
            let variables = [("AWS_SESSION_TOKEN", "t"), ("AWS_CREDENTIAL_EXPIRATION", until)];
            let look_up = |name: &str| {
                variables.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned())
            };
            expiry(Some(token), look_up, now)
        };
        assert!(told("t", "2026-12-22T00:59:59+00:00").unwrap().contains("have expired"));
        assert!(told("t", "2026-12-22T01:10:00Z").unwrap().contains("expire in 10"));
        assert_eq!(told("t", "2026-12-22T02:00:00+00:00"), None);
        assert_eq!(told("another", "2026-12-22T00:00:00Z"), None);
        assert_eq!(told("t", "soon"), None);
        assert_eq!(expiry(None, |_| Some("2026-12-22T00:00:00Z".to_owned()), now), None);
    }
}
