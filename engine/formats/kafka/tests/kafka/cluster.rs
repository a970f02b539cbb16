//! Brokers in this process, on free ports. They have no logins or compaction, and find no offset by time.

use crate::config::Pairs;
use crate::options::{ReadMode, no_file, options_of, take};
use arrow::array::{ArrayRef, AsArray, RecordBatch};
use arrow::compute::concat_batches;
use arrow::datatypes::{Int32Type, Int64Type};
use datafusion::catalog::TableProvider;
use datafusion::error::Result;
use datafusion::execution::SessionStateBuilder;
use datafusion::physical_plan::collect;
use datafusion::physical_plan::memory::MemoryStream;
use datafusion::prelude::SessionConfig;
use firesteel_kafka::offsets::OffsetRange;
use firesteel_kafka::{KafkaFormat, KafkaReadOptions, KafkaTable, KafkaWriter};
use firesteel_sources::TableFormat;
use firesteel_sources::write::{Attempt, DataWriter, WriteRun};
use firesteel_types::Options;
use rdkafka::mocking::MockCluster;
use rdkafka::producer::{BaseProducer, BaseRecord, DefaultProducerContext, Producer};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const BATCH_ROWS: usize = 4;

pub struct Cluster {
    pub mock: MockCluster<'static, DefaultProducerContext>,
    /// A port may be used again, and the process pools clients by their options.
    client_id: String,
}

impl Cluster {
    /// One broker with the topic `orders`.
    pub fn new(partitions: i32) -> Self {
        static NEXT: AtomicUsize = AtomicUsize::new(0);

        // The mock is a client too, and comes before ours: see `keep_openssl_until_exit`.
        openssl::init();
        let mock = MockCluster::new(1).unwrap();
        mock.create_topic("orders", partitions, 1).unwrap();
        Self { mock, client_id: format!("test-{}", NEXT.fetch_add(1, Ordering::Relaxed)) }
    }

    /// So many messages in each partition. A message's value is its offset, and its time a second more.
    pub fn with_messages(counts: &[i64]) -> Self {
        let cluster = Self::new(counts.len() as i32);
        let producer = cluster.producer();
        for (partition, count) in (0..).zip(counts) {
            for offset in 0..*count {
                let value = offset.to_string();
                let record = BaseRecord::<str, _>::to("orders").partition(partition).payload(&value);
                producer.send(record.timestamp(1000 + offset)).unwrap();
            }
        }

        producer.flush(Duration::from_secs(60)).unwrap();
        cluster
    }

    /// librdkafka's own, without our writer.
    pub fn producer(&self) -> BaseProducer {
        let mut config = rdkafka::ClientConfig::new();
        config.set("bootstrap.servers", self.mock.bootstrap_servers()).create().unwrap()
    }

    fn options(&self, pairs: Pairs<'_>) -> Options {
        options_of(
            &self.mock.bootstrap_servers(),
            &[&[("kafka.client.id", &*self.client_id)], pairs].concat(),
        )
    }

    pub fn source(&self, mode: ReadMode, pairs: Pairs<'_>) -> KafkaReadOptions {
        take(mode, &mut self.options(pairs)).unwrap()
    }

    pub fn writer(&self, pairs: Pairs<'_>) -> KafkaWriter {
        KafkaWriter::take(&mut self.options(pairs), &no_file, &mut Vec::new()).unwrap()
    }

    pub fn read(&self, pairs: Pairs<'_>) -> Result<RecordBatch> {
        self.scan(pairs, None, None)
    }

    pub fn scan(
        &self,
        pairs: Pairs<'_>,
        ranges: Option<Vec<OffsetRange>>,
        projection: Option<Vec<usize>>,
    ) -> Result<RecordBatch> {
        let options = Arc::new(self.source(ReadMode::Batch, pairs));
        let table = KafkaTable { options, ranges, notify: Box::new(drop) };
        let config = SessionConfig::new().with_batch_size(BATCH_ROWS).with_target_partitions(2);
        let session = SessionStateBuilder::new().with_config(config).build();

        let plan = block_on(table.scan(&session, projection.as_ref(), &[], None))?;
        let batches = block_on(collect(Arc::clone(&plan), session.task_ctx()))?;
        assert!(batches.iter().all(|batch| batch.num_rows() <= BATCH_ROWS));
        Ok(concat_batches(&plan.schema(), &batches)?)
    }

    /// As a task does, with a writer that it has decoded. Gives the number of rows.
    pub fn write(&self, pairs: Pairs<'_>, columns: &[(&str, ArrayRef)]) -> Result<u64> {
        let writer = KafkaFormat.decode_writer(&self.writer(pairs).encode()?)?;
        let run = WriteRun {
            id: String::new(),
            directory: None,
            landmark: None,
            attempt: None,
            progress: Default::default(),
        };
        let attempt = Attempt { run, partition: 0, partitions: 1, ordering: None };

        let rows = RecordBatch::try_from_iter(columns.iter().cloned())?;
        let half = rows.num_rows() / 2;
        let batches = vec![rows.slice(0, half), rows.slice(half, rows.num_rows() - half)];
        let stream = MemoryStream::try_new(batches, rows.schema(), None)?;
        Ok(block_on(writer.write(&attempt, Box::pin(stream), &Arc::default()))?.rows)
    }
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(future)
}

/// The partition and the offset of each row, sorted.
pub fn positions(rows: &RecordBatch) -> Vec<(i32, i64)> {
    let partitions = rows["partition"].as_primitive::<Int32Type>().values().iter().copied();
    let mut all: Vec<_> =
        partitions.zip(rows["offset"].as_primitive::<Int64Type>().values().iter().copied()).collect();
    all.sort_unstable();
    all
}
