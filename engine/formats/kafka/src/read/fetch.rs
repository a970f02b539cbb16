//! The messages of one range. No group is joined, and no offset is committed.

use crate::client::{CONSUMERS, Consumer};
use crate::config::ClientConfig;
use crate::error::{Result, data_loss, other};
use crate::offsets::{OffsetRange, Offsets};
use crate::options::{EARLIEST, KafkaReadOptions, LATEST};
use crate::topics::list_offsets;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::{KafkaError, RDKafkaErrorCode as Code};
use rdkafka::message::BorrowedMessage;
use rdkafka::{Message, Offset, TopicPartitionList};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

/// So often a waiting task sees whether it is cancelled.
const POLL: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Fetch {
    pub client: ClientConfig,
    pub fails_on_data_loss: bool,
    pub poll_timeout: Duration,
}

enum Stop {
    Done,
    /// The partition has no more.
    End,
    /// It lacks the next offset.
    OutOfRange,
}

impl Fetch {
    pub fn of(options: &KafkaReadOptions) -> Self {
        Self {
            client: options.client.clone(),
            fails_on_data_loss: options.fails_on_data_loss,
            poll_timeout: options.poll_timeout,
        }
    }

    /// Blocks. `take` gets each message, and `None` now and then while none comes.
    pub fn run(
        &self,
        range: &OffsetRange,
        mut take: impl FnMut(Option<&BorrowedMessage<'_>>) -> Result<ControlFlow<()>>,
    ) -> Result<()> {
        let (consumer, mut left) = (CONSUMERS.take(&self.client)?, range.clone());
        let mut has_all = false;
        while left.size() > 0 {
            let stop = self.poll(&consumer, &mut left, &mut take)?;
            consumer.unassign().map_err(other)?;
            // The last offsets may have no message. An end that is reached after the partition was seen to go as far proves that.
            if matches!(stop, Stop::Done) || (matches!(stop, Stop::End) && has_all) {
                break;
            }
            let end = |end| -> Result<i64> {
                let found =
                    list_offsets(&self.client, &consumer, &Offsets([(left.partition.clone(), end)].into()))?;
                found.0.into_values().next().ok_or_else(|| other("a broker has told no offset"))
            };
            let from = end(EARLIEST)?.clamp(left.from, left.until);
            let until = end(LATEST)?.clamp(from, left.until);
            for (from, until) in
                [(left.from, from), (until, left.until)].into_iter().filter(|(from, until)| from < until)
            {
                let lost = OffsetRange { from, until, ..left.clone() }.lost();
                if self.fails_on_data_loss {
                    return Err(data_loss(&lost));
                }
                tracing::warn!("Kafka's {lost}");
            }
            if has_all && (from, until) == (left.from, left.until) {
                return Err(consumer
                    .context()
                    .unreachable(&format!("{} refuses the offset {from}", left.partition)));
            }
            (left.from, left.until, has_all) = (from, until, true);
        }
        CONSUMERS.put(&self.client, consumer);
        Ok(())
    }

    /// Moves the beginning of `left` on.
    fn poll(
        &self,
        consumer: &Consumer,
        left: &mut OffsetRange,
        take: &mut impl FnMut(Option<&BorrowedMessage<'_>>) -> Result<ControlFlow<()>>,
    ) -> Result<Stop> {
        let mut list = TopicPartitionList::new();
        list.add_partition_offset(&left.partition.topic, left.partition.partition, Offset::Offset(left.from))
            .map_err(other)?;
        consumer.assign(&list).map_err(other)?;
        let mut waiting_since = None;
        loop {
            match consumer.poll(POLL) {
                Some(Ok(message)) if message.offset() >= left.until => return Ok(Stop::Done),
                Some(Ok(message)) if message.offset() < left.from => {}
                Some(Ok(message)) => {
                    (left.from, waiting_since) = (message.offset() + 1, None);
                    if take(Some(&message))?.is_break() || left.size() == 0 {
                        return Ok(Stop::Done);
                    }
                }
                Some(Err(KafkaError::PartitionEOF(_))) => return Ok(Stop::End),
                Some(Err(KafkaError::MessageConsumption(Code::AutoOffsetReset))) => {
                    return Ok(Stop::OutOfRange);
                }
                Some(Err(_)) | None => {
                    consumer.context().check()?;
                    if take(None)?.is_break() {
                        return Ok(Stop::Done);
                    }
                    if waiting_since.get_or_insert_with(Instant::now).elapsed() > self.poll_timeout {
                        let reason = format!(
                            "no message of {} has come within kafkaConsumer.pollTimeoutMs",
                            left.partition
                        );
                        return Err(consumer.context().unreachable(&reason));
                    }
                }
            }
        }
    }
}
