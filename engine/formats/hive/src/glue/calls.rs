//! One call of Glue, repeated as AWS's SDKs repeat it in their standard mode.
//!
//! `aws-sdk-glue` would bring this, too. But it is generated for all of Glue's hundreds of operations, of which fifteen are used here, and
//! it could not tell either whether a write that it has repeated had been carried out before.

use super::Glue;
use crate::client::{MetastoreError, Result};
use firesteel_retry::{is_retryable, request_pauses};
use firesteel_sources::aws::AwsClient;
use serde_json::{Value, json};

const RETRIES_MAX: usize = 7;

/// Such a call was not carried out, and may succeed later.
const THROTTLED: [&str; 6] = [
    "Throttling",
    "ThrottledException",
    "RequestThrottled",
    "TooManyRequestsException",
    "RequestLimitExceeded",
    "ConcurrentRunsExceededException",
];
/// Such a call may have been carried out.
const PASSING: [&str; 4] = [
    "InternalServiceException",
    "OperationTimeoutException",
    "RequestTimeout",
    "FederationSourceRetryableException",
];

pub struct Outcome {
    pub answer: Result<Value>,
    /// An earlier attempt may have been carried out, and be the cause of this one's error.
    pub was_repeated: bool,
}

/// A field that is null is as good as none.
pub fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, value| !value.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

pub fn is_passing(code: &str) -> bool {
    THROTTLED.iter().chain(&PASSING).any(|known| code.starts_with(known))
}

/// The error of an answer, and whether the call is worth repeating.
fn refusal(status: u16, body: &[u8], failed: impl Fn(String) -> String) -> (MetastoreError, bool) {
    let answer: Value = serde_json::from_slice(body).unwrap_or_default();
    let code = answer["__type"].as_str().and_then(|code| code.rsplit('#').next()).unwrap_or_default();
    // Later lines may quote the request, with its token.
    let said = answer["Message"].as_str().or(answer["message"].as_str()).and_then(|said| said.lines().next());
    let text = failed(format!("{status} {code} {}", said.unwrap_or_default()));

    match code {
        "EntityNotFoundException" => (MetastoreError::NotFound(text), false),
        "AlreadyExistsException" => (MetastoreError::Exists(text), false),
        "ConcurrentModificationException" => (MetastoreError::Conflict, false),
        _ if status == 429 || THROTTLED.iter().any(|known| code.starts_with(known)) => {
            (MetastoreError::Refused(text), true)
        }
        _ if is_retryable(status) || is_passing(code) => (MetastoreError::Failed(text), true),
        _ if status >= 500 => (MetastoreError::Failed(text), false),
        _ if status == 403 || code.starts_with("AccessDenied") => (MetastoreError::Denied(text), false),
        _ => (MetastoreError::Refused(text), false),
    }
}

impl Glue {
    pub(super) async fn call(&self, action: &str, request: Value) -> Result<Value> {
        let Outcome { answer, was_repeated } = self.attempts(action, request).await;
        match answer {
            Err(error @ (MetastoreError::Refused(_) | MetastoreError::Denied(_))) if was_repeated => {
                Err(MetastoreError::Failed(error.to_string()))
            }
            answer => answer,
        }
    }

    pub(super) async fn attempts(&self, action: &str, mut request: Value) -> Outcome {
        let refused =
            |why: String| Outcome { answer: Err(MetastoreError::Refused(why)), was_repeated: false };
        let aws = match AwsClient::of(&self.runtime, &self.identity) {
            Ok(aws) => AwsClient { region: self.region.clone(), ..aws },
            Err(error) => return refused(error.strip_backtrace()),
        };
        // A login that fails has been tried again already.
        if let Err(error) = aws.login.credential().await {
            return refused(format!("Glue cannot be asked: {error}"));
        }
        let endpoint = aws.endpoint("glue", self.endpoint.clone()).await;

        request["CatalogId"] = json!(self.catalog_id);
        remove_nulls(&mut request);
        let target = format!("AWSGlue.{action}");
        let headers = [("content-type", "application/x-amz-json-1.1"), ("x-amz-target", &target)];
        let failed = |why: String| format!("Glue at {endpoint} has failed {action}: {why}");

        let mut was_repeated = false;
        let mut pauses = request_pauses(RETRIES_MAX);
        loop {
            let (error, may_pass) = match aws.post("glue", &endpoint, &headers, request.to_string()).await {
                Err(error) => (MetastoreError::Failed(failed(error.to_string())), true),
                Ok((status, body)) if status.is_success() => {
                    let answer = serde_json::from_slice(if body.is_empty() { b"{}" } else { &body });
                    let mut answer = answer.map(Value::Object).map_err(MetastoreError::from);
                    answer.iter_mut().for_each(remove_nulls);
                    return Outcome { answer, was_repeated };
                }
                Ok((status, body)) => refusal(status.as_u16(), &body, failed),
            };

            let Some(pause) = pauses.next().filter(|_| may_pass) else {
                return Outcome { answer: Err(error), was_repeated };
            };
            was_repeated |= matches!(error, MetastoreError::Failed(_));
            tokio::time::sleep(pause).await;
        }
    }
}
