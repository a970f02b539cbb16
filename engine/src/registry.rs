//! The one place that names every table format, connector, codec and function library. Drivers, executors, programs and the single
//! process all build their sessions from it. [`crate::rules`] has the rules of planning.

use datafusion::catalog::TableProvider;
use datafusion::execution::SessionStateBuilder;
use datafusion_distributed::DistributedExt;
use firesteel_common::settings::{TEST_FUNCTIONS, TEST_SPILL_ALWAYS};
use firesteel_jdbc::JdbcFormat;
use firesteel_operators::{OperatorCodec, PrunableColumns, PrunableFiles};
use firesteel_parquet::ParquetCodec;
use firesteel_runtime::codec::PlanCodec;
use firesteel_runtime::{session, test_functions};
use firesteel_sources::Registry;
use firesteel_spark_connectors as connectors;
use firesteel_spark_files::scan::FilesTable;
use firesteel_spark_files::{FILES_CODEC, FileFormat};
use firesteel_spark_functions as functions;
use firesteel_spark_lakes::lake;
use firesteel_spark_python::{PythonCodec, python_tasks};
use firesteel_spark_session::connector::Connectors;
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

/// What statements do with each format.
pub const CONNECTORS: Connectors = Connectors {
    named: &[
        &connectors::DeltaConnector,
        &connectors::ICEBERG,
        &connectors::PAIMON,
        &connectors::HudiConnector,
        &connectors::JdbcConnector,
        &connectors::KafkaConnector,
        &connectors::RateConnector,
        &connectors::SocketConnector,
        &firesteel_spark_sync::ReplicationConnector,
        // Unusable unless its format is registered below.
        &crate::test_format::TestLog,
    ],
    files: &connectors::FileConnector,
};

/// For an application with these settings.
pub fn registry(conf: &BTreeMap<String, String>) -> Arc<Registry> {
    let mut registry = Registry::default();
    FileFormat::all().for_each(|format| registry.add_format(format));
    firesteel_spark_lakes::FORMATS
        .into_iter()
        .for_each(|format| registry.add_format(lake::RegisteredFormat(format)));
    registry.add_format(JdbcFormat);
    registry.add_format(firesteel_kafka::KafkaFormat);
    firesteel_sources::vended::set_vendor(connectors::renew_keys);

    registry.add_codec(PlanCodec);
    registry.add_codec(OperatorCodec);
    registry.add_codec(ParquetCodec);
    registry.add_codec(FILES_CODEC);
    registry.add_codec(PythonCodec);
    registry.add_codec(firesteel_spark_streaming::StateCodec);
    registry.add_codec(firesteel_spark_graph::GraphCodec);
    registry.add_codec(firesteel_spark_lakes::hudi::LOG_CODEC);
    registry.add_functions(session::with_extensions);
    registry.add_task_functions(spark_functions);
    registry.add_planning(spark_task_counts);
    registry.add_planning(with_prunable_columns);
    registry.add_planning(with_origins);
    registry.set_rules(crate::rules::with_rules);
    if TEST_FUNCTIONS.read(conf) == Ok(true) {
        registry.add_functions(test_functions::with_all);
        registry.add_format(crate::test_format::TestLog);
    }
    if TEST_SPILL_ALWAYS.read(conf) == Ok(true) {
        registry.add_task_functions(test_functions::spill_always);
    }
    // After all the functions that a program may call.
    registry.add_task_functions(firesteel_expressions::register_for_tasks);
    Arc::new(registry)
}

fn spark_functions(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    builder.scalar_functions().get_or_insert_default().extend(
        functions::registry()
            .into_iter()
            .chain(lake::functions())
            .chain([firesteel_jdbc::read::byte_order()])
            .chain(firesteel_spark_ml::scalar_functions()),
    );
    builder
        .aggregate_functions()
        .get_or_insert_default()
        .extend(functions::aggregate_registry().into_iter().chain(firesteel_spark_ml::aggregate_functions()));
    builder.window_functions().get_or_insert_default().extend(functions::window_registry());
    builder.higher_order_functions().get_or_insert_default().extend(functions::higher_order_registry());
    builder
}

fn spark_task_counts(builder: SessionStateBuilder) -> SessionStateBuilder {
    builder
        .with_distributed_desired_task_count_handler(python_tasks)
        .with_distributed_desired_task_count_handler(firesteel_spark_streaming::state_tasks)
}

fn with_prunable_columns(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    builder.config().get_or_insert_default().set_extension(Arc::new(PrunableColumns(prunable_by)));
    builder
}

fn with_origins(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    builder.config().get_or_insert_default().set_extension(Arc::new(functions::SEND_ORIGINS));
    builder
}

fn prunable_by(table: &dyn TableProvider, column: &str) -> Option<PrunableFiles> {
    (table as &dyn Any).downcast_ref::<FilesTable>()?.prunable_by(column)
}
