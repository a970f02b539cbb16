//! The id of a topic, which tells it from an earlier one of its name. `rdkafka` has no wrapper for `DescribeTopics`.

use crate::client::Consumer;
use rdkafka::bindings as sys;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode as Code};
use std::ffi::CString;
use std::ptr;
use std::time::Duration;

/// `None` if there is no such topic, or if the broker is older than Kafka 2.8.
pub fn describe(consumer: &Consumer, topic: &str, timeout: Duration) -> KafkaResult<Option<String>> {
    let name = CString::new(topic)?;
    let client = consumer.client().native_ptr();
    let timeout_ms = i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX);

    // SAFETY: `consumer` and `name` outlive the block. librdkafka copies the topics, and a request that is still
    // under way holds a reference of its own to the queue. Each object is destroyed once, after its last use.
    let answer = unsafe {
        let queue = sys::rd_kafka_queue_new(client);
        let topics = sys::rd_kafka_TopicCollection_of_topic_names([name.as_ptr()].as_mut_ptr(), 1);
        sys::rd_kafka_DescribeTopics(client, topics, ptr::null(), queue);
        sys::rd_kafka_TopicCollection_destroy(topics);

        let event = sys::rd_kafka_queue_poll(queue, timeout_ms);
        let mut answer = Err(Code::OperationTimedOut);
        if !event.is_null() {
            answer = first_id(event);
            sys::rd_kafka_event_destroy(event);
        }
        sys::rd_kafka_queue_destroy(queue);
        answer
    };
    match answer {
        Ok([0, 0]) | Err(Code::UnknownTopicOrPartition) => Ok(None),
        Ok([high, low]) => Ok(Some(format!("{high:016x}{low:016x}"))),
        Err(code) => Err(KafkaError::MetadataFetch(code)),
    }
}

/// # Safety
/// `event` is a live answer to `DescribeTopics`.
unsafe fn first_id(event: *mut sys::rd_kafka_event_t) -> Result<[i64; 2], Code> {
    // SAFETY: the event owns all that these pointers lead to, and the array has `count` topics.
    unsafe {
        let code = Code::from(sys::rd_kafka_event_error(event));
        if code != Code::NoError {
            return Err(code);
        }

        let mut count = 0;
        let topics = sys::rd_kafka_DescribeTopics_result_topics(
            sys::rd_kafka_event_DescribeTopics_result(event),
            &raw mut count,
        );
        if count == 0 {
            return Err(Code::UnknownTopicOrPartition);
        }
        let error = sys::rd_kafka_TopicDescription_error(*topics);
        if !error.is_null() {
            return Err(sys::rd_kafka_error_code(error).into());
        }

        let id = sys::rd_kafka_TopicDescription_topic_id(*topics);
        Ok([sys::rd_kafka_Uuid_most_significant_bits(id), sys::rd_kafka_Uuid_least_significant_bits(id)])
    }
}
