//! Errors name the cause and a way out.

use datafusion::error::DataFusionError;
use firesteel_types::Condition;
use rdkafka::error::RDKafkaErrorCode as Code;
use std::fmt::Display;

pub type Result<T, E = Condition> = std::result::Result<T, E>;

const UNREACHABLE: &str = "KAFKA_UNREACHABLE";

pub(crate) fn invalid(message: impl Into<String>) -> Condition {
    Condition::new("INVALID_OPTIONS", "22023", message).raised_as("java.lang.IllegalArgumentException")
}

pub(crate) fn failure(name: &str, state: &'static str, message: impl Into<String>) -> Condition {
    Condition::new(name, state, message).raised_as("org.apache.spark.SparkException")
}

pub(crate) fn other(error: impl Display) -> Condition {
    failure("KAFKA_FAILED", "39000", format!("Kafka's client has failed: {error}"))
}

pub(crate) fn unreachable(servers: &str, reason: &str) -> Condition {
    let message = format!(
        "Kafka at {servers} does not answer: {reason}; check kafka.bootstrap.servers and kafka.security.protocol, and that the driver and \
         all workers can reach the brokers' advertised addresses"
    );
    failure(UNREACHABLE, "08001", message)
}

/// Whether the same call may succeed later.
pub fn is_retryable(error: &Condition) -> bool {
    error.name == UNREACHABLE
}

pub(crate) fn data_loss(what: &str) -> Condition {
    let message = format!(
        "{what}: they have expired, or the topic was deleted. To go on without them, set the option \
         failOnDataLoss to false, or for a sync ON LOSS CONTINUE"
    );
    failure("KAFKA_DATA_LOSS", "22000", message)
}

/// What an error of librdkafka means. `None` if it passes by itself. An unknown one does not: after some, librdkafka skips messages.
pub(crate) fn permanent(servers: &str, code: Code, reason: &str) -> Option<Condition> {
    // A broker that dies during a handshake has refused nothing.
    let was_cut = ["Disconnected", "transport failure", "reset by peer", "Timed out"];
    let was_cut = was_cut.iter().any(|words| reason.contains(words));
    match code {
        Code::Authentication | Code::SaslAuthenticationFailed if !was_cut => {
            let message = format!(
                "Kafka at {servers} refuses the login: {reason}; check kafka.sasl.jaas.config and kafka.sasl.mechanism"
            );
            Some(failure("KAFKA_LOGIN_REFUSED", "28000", message))
        }
        Code::SSL if reason.contains("certificate") => {
            let message = format!(
                "TLS to Kafka at {servers} has failed: {reason}; check kafka.ssl.truststore.location and kafka.ssl.keystore.location"
            );
            Some(failure("KAFKA_TLS_FAILED", "28000", message))
        }
        Code::TopicAuthorizationFailed | Code::ClusterAuthorizationFailed => {
            let message = format!("Kafka at {servers} denies access: {reason}; ask its administrator for this right");
            Some(failure("KAFKA_ACCESS_DENIED", "42501", message))
        }
        Code::AllBrokersDown
        | Code::Authentication
        | Code::BrokerDestroy
        | Code::BrokerNotAvailable
        | Code::BrokerTransportFailure
        | Code::CoordinatorLoadInProgress
        | Code::CoordinatorNotAvailable
        | Code::DestroyBroker
        | Code::FencedLeaderEpoch
        // No group is joined, although librdkafka looks for its coordinator.
        | Code::GroupAuthorizationFailed
        | Code::LeaderNotAvailable
        | Code::MessageTimedOut
        | Code::NetworkException
        | Code::NotCoordinator
        | Code::NotLeaderForPartition
        | Code::OffsetNotAvailable
        | Code::OperationTimedOut
        | Code::ReplicaNotAvailable
        | Code::RequestTimedOut
        | Code::Resolve
        | Code::SSL
        | Code::SaslAuthenticationFailed
        | Code::TimedOutQueue
        | Code::UnknownLeaderEpoch
        | Code::UnknownPartition
        | Code::UnknownTopicOrPartition => None,
        _ => Some(failure("KAFKA_FAILED", "39000", format!("Kafka at {servers}: {reason}"))),
    }
}

/// A task that fails with an error of planning is not run again.
pub(crate) fn in_task(error: Condition) -> DataFusionError {
    if is_retryable(&error) {
        DataFusionError::Execution(error.carried())
    } else {
        DataFusionError::Plan(error.carried())
    }
}
