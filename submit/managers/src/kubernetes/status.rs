//! What a pod's status means. Pure.

use crate::{ContainerState, Obstacle};
use firesteel_common::with_hint;
use serde_json::Value;

/// Why a container waits, where somebody has to mend something.
const ERRORS: [&str; 7] = [
    "CreateContainerConfigError",
    "CreateContainerError",
    "ErrImageNeverPull",
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "RunContainerError",
];

pub(super) fn name(pod: &Value) -> &str {
    pod["metadata"]["name"].as_str().unwrap_or_default()
}

pub(super) fn is_deleted(pod: &Value) -> bool {
    pod["metadata"]["deletionTimestamp"].is_string()
}

fn entries(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The state of our container. A sidecar may outlive it, and a service mesh may have put one before it.
fn own_state(pod: &Value) -> &Value {
    let is_ours = |container: &&Value| matches!(container["args"][0].as_str(), Some("driver" | "executor"));
    let containers = &pod["spec"]["containers"];
    let own = entries(containers).find(is_ours).unwrap_or(&containers[0]);
    let status = entries(&pod["status"]["containerStatuses"]).find(|status| status["name"] == own["name"]);
    status.map_or(&Value::Null, |status| &status["state"])
}

pub(super) fn exit_code(pod: &Value) -> Option<i64> {
    own_state(pod)["terminated"]["exitCode"].as_i64()
}

fn words(of: &Value) -> String {
    let parts = [&of["reason"], &of["message"]].into_iter().filter_map(Value::as_str);
    Vec::from_iter(parts.map(str::trim).filter(|part| !part.is_empty() && *part != "Error")).join(": ")
}

/// `role` names the settings in hints.
pub(super) fn state(pod: &Value, role: crate::Role) -> ContainerState {
    let name = name(pod);
    let status = &pod["status"];
    let own = own_state(pod);
    let condition = |kind: &str| entries(&status["conditions"]).find(|condition| condition["type"] == kind);

    let disruption = condition("DisruptionTarget").filter(|condition| condition["status"] == "True");
    let has_ended = own["terminated"].is_object() || status["phase"] == "Failed";
    match (disruption, exit_code(pod)) {
        // It has taken more disk or memory than it may, or than its node has.
        _ if status["reason"] == "Evicted" => {
            return ended(format!("the pod {name} was {}", words(status)), true);
        }
        (Some(disruption), _) if has_ended => {
            return ended(format!("the pod {name} was stopped: {}", words(disruption)), false);
        }
        _ if own["terminated"]["reason"] == "OOMKilled" => {
            let cause = format!("the pod {name} was killed for its memory (OOMKilled)");
            return ended(with_hint(cause, &format!("raise spark.{role}.memoryOverhead")), true);
        }
        (_, Some(code)) => {
            let cause = format!("the pod {name} has ended with code {code}\n{}", words(&own["terminated"]));
            return ended(cause.trim_end().to_owned(), code != 0);
        }
        _ if has_ended => {
            return ended(format!("the pod {name} has failed: {}", failure_before_start(status)), true);
        }
        _ if own["running"].is_object() => return ContainerState::Running,
        _ => {}
    }

    let statuses = entries(&status["initContainerStatuses"]).chain(entries(&status["containerStatuses"]));
    let mut waiting = statuses.map(|status| &status["state"]["waiting"]);
    let error = waiting.find(|waiting| ERRORS.iter().any(|error| waiting["reason"] == *error));
    let unscheduled = condition("PodScheduled").filter(|condition| condition["status"] == "False");
    ContainerState::Pending(match (error, unscheduled) {
        (Some(error), _) => {
            Some(Obstacle { cause: format!("the pod {name} cannot start: {}", words(error)), is_error: true })
        }
        (None, Some(condition)) => Some(waiting_for(pod, &words(condition))),
        (None, None) => None,
    })
}

pub(super) fn waiting_for(pod: &Value, cause: &str) -> Obstacle {
    Obstacle { cause: format!("the pod {} waits: {cause}", name(pod)), is_error: false }
}

fn failure_before_start(status: &Value) -> String {
    let has_failed =
        |init: &&Value| init["state"]["terminated"]["exitCode"].as_i64().is_some_and(|code| code != 0);
    match entries(&status["initContainerStatuses"]).find(has_failed) {
        Some(init) => format!(
            "its init container {} has ended with code {}",
            init["name"], init["state"]["terminated"]["exitCode"]
        ),
        None => words(status),
    }
}

fn ended(cause: String, is_failure: bool) -> ContainerState {
    ContainerState::Ended { cause, is_failure }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn state_of(own: Value, mut status: Value) -> ContainerState {
        status["containerStatuses"] =
            json!([{"name": "mesh", "state": {"running": {}}}, {"name": "own", "state": own}]);
        let containers = json!([{"name": "mesh"}, {"name": "own", "args": ["executor"]}]);
        state(
            &json!({"metadata": {"name": "p"}, "spec": {"containers": containers}, "status": status}),
            crate::Role::Executor,
        )
    }

    #[test]
    fn an_end_is_told_in_the_words_of_kubernetes_although_a_sidecar_runs() {
        let killed = state_of(
            json!({"terminated": {"exitCode": 137, "reason": "OOMKilled"}}),
            json!({"phase": "Running"}),
        );
        let cause =
            "the pod p was killed for its memory (OOMKilled)\nhint: raise spark.executor.memoryOverhead";
        assert_eq!(killed, ended(cause.to_owned(), true));

        let evicted =
            state_of(json!({}), json!({"phase": "Failed", "reason": "Evicted", "message": "low on disk"}));
        assert_eq!(evicted, ended("the pod p was Evicted: low on disk".to_owned(), true));
    }

    #[test]
    fn a_node_that_goes_away_is_not_the_applications_failure() {
        let condition =
            json!({"type": "DisruptionTarget", "status": "True", "reason": "TerminationByKubelet"});
        let stopped = state_of(json!({"terminated": {"exitCode": 137}}), json!({"conditions": [condition]}));
        assert_eq!(stopped, ended("the pod p was stopped: TerminationByKubelet".to_owned(), false));
    }

    #[test]
    fn a_missing_image_is_an_error_and_a_full_cluster_is_none() {
        let is_error =
            |state| matches!(state, ContainerState::Pending(Some(Obstacle { is_error, .. })) if is_error);
        assert!(is_error(state_of(json!({"waiting": {"reason": "ImagePullBackOff"}}), json!({}))));

        let unscheduled =
            json!({"conditions": [{"type": "PodScheduled", "status": "False", "message": "0/3 nodes"}]});
        let waiting = Obstacle { cause: "the pod p waits: 0/3 nodes".to_owned(), is_error: false };
        assert_eq!(state_of(json!({}), unscheduled), ContainerState::Pending(Some(waiting)));
        assert_eq!(
            state_of(json!({"waiting": {"reason": "ContainerCreating"}}), json!({})),
            ContainerState::Pending(None)
        );
    }
}
