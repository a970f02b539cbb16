//! The logins that only this machine has, for an application whose driver or executors run elsewhere.

use super::engine_call::ask;
use crate::display;
use crate::exit::warn;
use firesteel_common::aws;
use firesteel_common::machine_identity::{GOOGLE_CREDENTIALS, LENT_GOOGLE_CREDENTIALS};
use firesteel_common::settings::STORE;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::SystemTime;

type Conf = BTreeMap<String, String>;

/// How sure it is that an application uses a cloud's store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Use {
    No,
    /// Nobody can tell what a program does. A login that the user has named goes along.
    Possible,
    /// It has an address there. This machine's default login goes along, too.
    Named,
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// The file that a variable names, or else the usual one in the home directory.
fn file(name: &str, usual: &str) -> Option<PathBuf> {
    variable(name)
        .map(PathBuf::from)
        .or_else(|| Some(std::env::home_dir()?.join(usual)))
        .filter(|path| path.exists())
}

/// Adds the endpoint of the profile, and in cluster mode its keys. A driver beside `submit` finds and renews those itself.
pub fn add_aws(conf: &mut Conf, usage: Use, is_cluster_mode: bool) {
    let config = file("AWS_CONFIG_FILE", ".aws/config");
    let names_login = conf.contains_key(&format!("{STORE}{}", aws::PROFILE))
        || conf
            .iter()
            .any(|(key, class)| key.ends_with("credentials.provider") && class.contains(".Profile"));
    let has_login = config.is_some()
        || file("AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials").is_some()
        || [
            "AWS_WEB_IDENTITY_TOKEN_FILE",
            "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
            "AWS_CONTAINER_CREDENTIALS_FULL_URI",
        ]
        .iter()
        .any(|name| variable(name).is_some());

    let lends = is_cluster_mode
        && if names_login { usage >= Use::Possible } else { usage == Use::Named && has_login };
    let has_endpoint = || {
        config
            .and_then(|path| std::fs::read_to_string(path).ok())
            .is_some_and(|text| text.contains("endpoint_url"))
    };
    let takes_endpoint = usage >= Use::Possible && variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS").is_none();
    if !(lends || takes_endpoint && has_endpoint()) {
        return;
    }

    let arguments = ["aws-login", "--lend"];
    let answer = ask::<(Conf, Option<SystemTime>)>(&arguments[..1 + usize::from(lends)], conf);
    let (found, complaints) =
        answer.map_or_else(|error| (None, error.to_string()), |answer| (answer.value, answer.complaints));
    if let Some(complaint) = complaints.lines().next().filter(|_| names_login) {
        let hint =
            "a job that uses AWS will fail; aws sts get-caller-identity shows whether the profile works";
        warn(&display::one_line(complaint.trim_start_matches("error: ")), hint);
    }

    let Some((settings, expires_at)) = found else { return };
    conf.extend(settings);
    if let Some(left) = expires_at
        .map(|end| end.duration_since(SystemTime::now()).unwrap_or_default())
        .filter(|_| names_login)
    {
        warn(
            &format!(
                "the keys of this machine's AWS login expire in {}, and a driver on a worker cannot renew them",
                display::duration(left)
            ),
            "a longer or a repeated job needs workers with a login of their own, or client mode on a cluster without grants",
        );
    }
}

/// Adds the content of Google's application default credentials, which a worker cannot read where they are.
pub fn add_google(conf: &mut Conf, usage: Use) {
    if let Some(path) = variable("GOOGLE_APPLICATION_CREDENTIALS") {
        let (name, value) = match std::fs::read_to_string(&path) {
            Ok(content) => (GOOGLE_CREDENTIALS, content),
            // Workers that lack it too fail, and do not sign as their machine.
            Err(_) => ("google_application_credentials", path),
        };
        conf.extend((usage >= Use::Possible).then(|| (format!("{STORE}{name}"), value)));
    } else if usage == Use::Named {
        let path =
            std::env::home_dir().map(|home| home.join(".config/gcloud/application_default_credentials.json"));
        let content = path.and_then(|path| std::fs::read_to_string(path).ok());
        conf.extend(content.map(|content| (format!("{STORE}{LENT_GOOGLE_CREDENTIALS}"), content)));
    }
}
