//! Errors of stores with the way out, where one is known.

use object_store::Error;
use object_store::client::{HttpError, HttpErrorKind};
use std::error::Error as StdError;
use std::iter::successors;

/// An error, what it was about, and what to do.
#[derive(Debug, thiserror::Error)]
#[error("{source}\nhint: {hint}")]
struct Explained {
    source: Box<dyn StdError + Send + Sync>,
    hint: String,
}

/// What stores call what, and what that means. The first one that an error contains counts.
const CODES: &[(&[&str], &str)] = &[
    (
        &["ExpiredToken", "TokenRefreshRequired"],
        "the temporary keys of this application have expired, and a running one keeps those that it was submitted with: take new ones \
         (eval \"$(aws configure export-credentials --format env)\") and submit it again; a long one needs keys that last",
    ),
    (
        &["RequestTimeTooSkewed"],
        "the clock of this machine differs from the store's by more than a quarter of an hour",
    ),
    (
        &["InvalidAccessKeyId", "SignatureDoesNotMatch"],
        "these keys are not known to this store: submit config show --origin says where they come from",
    ),
    (&["NoSuchBucket"], "there is no such bucket at this store: is its name right, and the endpoint?"),
    (
        &["SlowDown", "503 Service Unavailable", "429 Too Many Requests"],
        "the store has no time for so many requests: fewer executors ask less, --conf firesteel.store.retry_timeout=15m waits longer",
    ),
    (
        &["certificate is not trusted: UnknownIssuer"],
        "name the file with the authority's certificate in SSL_CERT_FILE or AWS_CA_BUNDLE, also in the environment of each worker",
    ),
    (
        &[super::aws::NO_KEYS],
        "export AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, before submit; for what is public, set \
         firesteel.store.aws_skip_signature to true. submit doctor URL shows who asks",
    ),
    (&["the store has not sent anything"], "--conf firesteel.store.read_timeout=5m waits longer"),
    (
        &["operation timed out"],
        "a whole request may take as long as firesteel.store.timeout says: without it there is no such limit",
    ),
];

/// With a hint, if there is one. Errors that say what is there and what not stay as they are: they are answers.
pub fn explained(error: Error) -> Error {
    let Some(hint) = hint(&error) else { return error };
    let explain = |source| Box::new(Explained { source, hint });
    match error {
        Error::Generic { store, source } => Error::Generic { store, source: explain(source) },
        Error::PermissionDenied { path, source } => Error::PermissionDenied { path, source: explain(source) },
        Error::Unauthenticated { path, source } => Error::Unauthenticated { path, source: explain(source) },
        Error::NotFound { path, source } => Error::NotFound { path, source: explain(source) },
        other => other,
    }
}

/// Whether the store does not want to answer this, however often it is asked.
pub fn is_refusal(error: &Error) -> bool {
    match error {
        Error::PermissionDenied { .. } => true,
        Error::Generic { source, .. } => source.to_string().contains("400 Bad Request"),
        _ => false,
    }
}

fn hint(error: &Error) -> Option<String> {
    let text = error.to_string();
    if text.contains("\nhint: ") {
        return None;
    }
    let first: &(dyn StdError + 'static) = error;
    let causes = successors(Some(first), |&error| error.source());
    let known = CODES.iter().find(|(codes, _)| codes.iter().any(|code| text.contains(code)));
    let is_unreached = causes
        .filter_map(|cause| cause.downcast_ref::<HttpError>())
        .any(|error| error.kind() == HttpErrorKind::Connect);
    known.map(|(_, hint)| (*hint).to_owned()).or_else(|| {
        // Where no keys are given, those of a machine in the cloud are asked for: that has a hint of its own.
        (is_unreached && !text.contains("169.254.")).then(|| {
            "is the address right (firesteel.store.aws_endpoint, AWS_ENDPOINT_URL), and does the machine reach it?"
                .to_owned()
        })
    })
}
