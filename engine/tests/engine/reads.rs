//! Reads that must not lose rows, on a disk and in an object store.

use arrow::array::RecordBatch;
use arrow::util::display::array_value_to_string;
use bytes::Bytes;
use datafusion::datasource::file_format::file_compression_type::FileCompressionType;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SessionStateBuilder;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnvBuilder;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::{SessionConfig, SessionContext};
use firesteel_engine::registry::registry;
use firesteel_proto::v1::task_failure::Kind;
use firesteel_runtime::error_text::friendly;
use firesteel_runtime::store::Stores;
use firesteel_runtime::tasks::classify;
use firesteel_sources::PlanTarget;
use firesteel_sources::files::compression::decompress;
use firesteel_sources::files::error::{PERMANENT, is_transient};
use firesteel_sources::files::pinned::PinnedStore;
use firesteel_sources::files::version;
use firesteel_spark_files::Files;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt};
use std::io::Write;
use std::sync::Arc;
use tempfile::TempDir;

/// Files in a directory, or in a bucket.
struct Tables {
    context: SessionContext,
    directory: TempDir,
    bucket: Option<Arc<InMemory>>,
}

impl Tables {
    fn on_disk() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let stores = Arc::new(Stores::new(Vec::new(), directory.path().to_owned()));
        let runtime = RuntimeEnvBuilder::new().with_object_store_registry(stores).build_arc().unwrap();
        let config = SessionConfig::new().with_target_partitions(3).with_repartition_file_min_size(1);
        let builder =
            SessionStateBuilder::new().with_default_features().with_config(config).with_runtime_env(runtime);
        Self {
            context: SessionContext::new_with_state(
                registry(&Default::default()).for_planning(builder, PlanTarget::ThisProcess).build(),
            ),
            directory,
            bucket: None,
        }
    }

    fn in_store() -> Self {
        let (tables, bucket) = (Self::on_disk(), Arc::new(InMemory::new()));
        tables.context.register_object_store(&"s3://b".parse().unwrap(), Arc::clone(&bucket) as _);
        Self { bucket: Some(bucket), ..tables }
    }

    async fn put(&self, files: &[(&str, &str)]) {
        for (name, text) in files {
            self.put_bytes(name, text.as_bytes()).await;
        }
    }

    async fn put_bytes(&self, name: &str, content: &[u8]) {
        if let Some(bucket) = &self.bucket {
            bucket.put(&Path::parse(name).unwrap(), content.to_vec().into()).await.unwrap();
            return;
        }
        let path = self.directory.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    /// A scan of CSV files with a header.
    async fn plan(&self, path: &str) -> Result<Arc<dyn ExecutionPlan>> {
        let root =
            self.bucket.as_ref().map_or(self.directory.path().display().to_string(), |_| "s3://b".to_owned());
        let (path, state) = (format!("{root}/{path}"), self.context.state());
        let run = |_: LogicalPlan| async { Ok(Vec::new()) }.boxed();
        let files = Files {
            session: &Default::default(),
            state: &state,
            settings: &Default::default(),
            run: &run,
            notify: &drop,
        };
        let options = [("header".to_owned(), "true".to_owned())].into();
        let scan = files.read(Some("csv"), None, &options, &[path]).await;
        state.create_physical_plan(&scan.map_err(|error| DataFusionError::Plan(error.message))?.plan).await
    }

    async fn run(&self, plan: Arc<dyn ExecutionPlan>) -> Result<Vec<String>> {
        Ok(rows(&collect(plan, self.context.task_ctx()).await?))
    }

    async fn read(&self, path: &str) -> Result<Vec<String>> {
        self.run(self.plan(path).await?).await
    }
}

fn rows(batches: &[RecordBatch]) -> Vec<String> {
    let row = |batch: &RecordBatch, row| {
        batch
            .columns()
            .iter()
            .map(|column| array_value_to_string(column, row).unwrap())
            .collect::<Vec<_>>()
            .join(",")
    };
    let mut rows: Vec<String> =
        batches.iter().flat_map(|batch| (0..batch.num_rows()).map(move |at| row(batch, at))).collect();
    rows.sort();
    rows
}

const ENDINGS: [&str; 10] = ["gz", "gzip", "bz2", "bzip2", "xz", "zst", "zstd", "deflate", "snappy", "lz4"];

/// One stream of the codec that has this ending.
async fn compressed(ending: &str, text: &str) -> Vec<u8> {
    let block = |chunk: Vec<u8>| {
        [&(text.len() as u32).to_be_bytes()[..], &(chunk.len() as u32).to_be_bytes(), &chunk].concat()
    };
    let codec = match ending {
        "gz" | "gzip" => FileCompressionType::GZIP,
        "bz2" | "bzip2" => FileCompressionType::BZIP2,
        "xz" => FileCompressionType::XZ,
        "zst" | "zstd" => FileCompressionType::ZSTD,
        "snappy" => return block(snap::raw::Encoder::new().compress_vec(text.as_bytes()).unwrap()),
        "lz4" => return block(lz4_flex::block::compress(text.as_bytes())),
        _ => {
            let mut encoder = flate2::write::ZlibEncoder::new(Vec::new(), flate2::Compression::default());
            encoder.write_all(text.as_bytes()).unwrap();
            return encoder.finish().unwrap();
        }
    };
    let text = stream::iter([Ok(Bytes::from(text.to_owned()))]).boxed();
    codec.convert_to_compress_stream(text).unwrap().try_collect::<Vec<_>>().await.unwrap().concat()
}

/// With the bytes coming one by one, as a network may bring them.
async fn decompressed(name: &str, stored: &[u8], end: Option<DataFusionError>) -> Result<Vec<u8>> {
    let bytes: Vec<_> = stored.iter().map(|byte| Ok(Bytes::from(vec![*byte]))).chain(end.map(Err)).collect();
    let slowly = stream::iter(bytes).then(|byte| tokio::task::yield_now().map(|()| byte));
    Ok(decompress(name, slowly.boxed(), None).await?.try_collect::<Vec<_>>().await?.concat())
}

#[tokio::test]
async fn all_streams_of_a_compressed_file_are_read() {
    for tables in [Tables::on_disk(), Tables::in_store()] {
        for (at, ending) in ENDINGS.into_iter().enumerate() {
            let mut file = [compressed(ending, "n\n1\n2").await, compressed(ending, "0\n3\n").await].concat();
            if ending == "zstd" {
                // The skippable frame with which pzstd begins.
                file.splice(..0, *b"\x50\x2a\x4d\x18\x04\0\0\0\0\0\0\0");
            }
            // Hadoop's own codecs have no magic number.
            for name in
                [format!("a.csv.{ending}"), format!("{ending}.csv")].iter().take(if at < 7 { 2 } else { 1 })
            {
                tables.put_bytes(name, &file).await;
                assert_eq!(tables.read(name).await.unwrap(), ["1", "20", "3"], "{name}");
            }
        }
    }
}

#[tokio::test]
async fn a_stream_that_ends_early_is_an_error_wherever_it_ends() {
    for ending in ["gz", "bz2", "xz", "zst", "deflate", "snappy", "lz4"] {
        let (first, name) = (compressed(ending, "1\n2\n").await, format!("a.{ending}"));
        let file = [first.clone(), compressed(ending, "3\n").await].concat();
        assert_eq!(decompressed(&name, &file, None).await.unwrap(), b"1\n2\n3\n", "{name}");
        for length in (1..file.len()).filter(|length| *length != first.len()) {
            let outcome = decompressed(&name, &file[..length], None).await.map_err(|error| friendly(&error));
            assert!(
                outcome.as_ref().is_err_and(|error| error.starts_with(&name)),
                "{name} at {length}: {outcome:?}"
            );
        }
        let broken = object_store::Error::Generic { store: "S3", source: "connection reset".into() };
        let error = decompressed(&name, &file[..file.len() - 1], Some(broken.into())).await.unwrap_err();
        assert!(is_transient(&error), "{name}: {error}");
    }
    assert_eq!(decompressed("unpacked.gz", b"1\n", None).await.unwrap(), b"1\n");
    assert!(decompressed("zeroed.gz", &[0; 40], None).await.is_err());
    assert!(decompressed("a.csv", b"PK\x03\x04", None).await.unwrap_err().to_string().contains("ZIP"));
}

#[tokio::test]
async fn a_damaged_file_is_named_and_not_retried() {
    let tables = Tables::on_disk();
    let text: String = (0..100_000).map(|n| format!("{n}\n")).collect();
    let whole = compressed("zst", &text).await;
    tables.put_bytes("t/good.csv.zst", &whole).await;
    tables.put_bytes("t/broken.csv.zst", &whole[..whole.len() - 5]).await;
    let error = tables.read("t/").await.unwrap_err();
    assert!(friendly(&error).contains("broken.csv.zst: its zstd data ends early"), "{error}");
    assert_eq!(classify(&error).kind(), Kind::Fatal);
    // As it arrives from another executor.
    assert!(error.to_string().contains(PERMANENT), "{error}");
    let arrived = DataFusionError::External(friendly(&error).into()).context(PERMANENT);
    assert_eq!(classify(&arrived).kind(), Kind::Fatal);
}

#[tokio::test]
async fn a_file_that_has_changed_since_it_was_listed_is_an_error() {
    let tables = Tables::on_disk();
    for new in ["name\nanna\nbertram\n", "name\n", "name\nANNA\nBOB\n"] {
        tables.put(&[("a.csv", "name\nanna\nbob\n")]).await;
        let file = std::fs::File::open(tables.directory.path().join("a.csv")).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
        let plan = tables.plan("a.csv").await.unwrap();
        tables.put(&[("a.csv", new)]).await;
        let error = tables.run(plan).await.unwrap_err();
        assert!(friendly(&error).contains("/a.csv: the file has changed"), "{new:?}: {error}");
        // Another host may see the listed version.
        assert_eq!(classify(&error).kind(), Kind::Retryable, "{new:?}");
    }
}

#[tokio::test]
async fn a_file_that_is_written_while_it_is_open_is_an_error() {
    let (tables, url) = (Tables::on_disk(), ObjectStoreUrl::local_filesystem());
    tables.put_bytes("a", &[b'a'; 1 << 20]).await;
    let store = tables.context.runtime_env().object_store(&url).unwrap();
    let file =
        store.head(&Path::from_absolute_path(tables.directory.path().join("a")).unwrap()).await.unwrap();
    let mut chunks = PinnedStore::new(store, &url, [&file]).get(&file.location).await.unwrap().into_stream();
    chunks.try_next().await.unwrap();
    tables.put_bytes("a", &[b'b'; 2 << 20]).await;
    assert!(chunks.try_next().await.unwrap_err().to_string().contains("has changed"));
}

#[test]
fn versions_of_an_object_differ_by_their_tags() {
    let object = |millis: u64, tag: Option<&str>| {
        let last_modified = (std::time::UNIX_EPOCH + std::time::Duration::from_millis(millis)).into();
        let e_tag = tag.map(str::to_owned);
        let stamped = version::stamp(
            "s3://b",
            ObjectMeta { location: "a".into(), last_modified, size: 1, e_tag, version: None },
        );
        // As it arrives in an executor.
        ObjectMeta { e_tag: None, ..stamped }
    };
    assert!(version::is_same(&object(1999, Some("1")), &object(2000, Some("\"1\""))));
    assert!(!version::is_same(&object(2000, Some("1")), &object(2000, Some("2"))));
    assert!(version::is_same(&object(2500, None), &object(2000, Some("2"))));
    assert!(!version::is_same(&object(2000, None), &object(3000, None)));
}

#[tokio::test]
async fn markers_of_directories_are_no_files() {
    let tables = Tables::in_store();
    let markers = ["t", "t/y=2024", "t/y=2024/m=5", "t/y=2024/m=6", "t/y=2024/old", "t/y=2025"];
    tables.put(&markers.map(|name| (name, ""))).await;
    tables.put(&[("t/y=2024/m=5_$folder$", "folder"), ("t/y=2024/m=5/a.csv", "n\n1\n")]).await;
    for path in ["t", "t/"] {
        assert_eq!(tables.read(path).await.unwrap(), ["1,2024,5"], "{path}");
    }
    assert_eq!(tables.read("t/*/*").await.unwrap(), ["1"]);
}

#[tokio::test]
async fn no_name_hides_rows() {
    for tables in [Tables::on_disk(), Tables::in_store()] {
        tables.put(&[("d/export#1", "n\n1\n"), ("d/export", "n\n2\n")]).await;
        tables
            .put(&[("p/k=/a.csv", "n\n1\n"), ("p/k=a%7Db/a.csv", "n\n2\n"), ("p/k=a}b/a.csv", "n\n3\n")])
            .await;
        assert_eq!(tables.read("d/").await.unwrap(), ["1", "2"]);
        assert_eq!(tables.read("p/").await.unwrap(), ["1,", "2,a}b", "3,a}b"]);
    }
}

#[tokio::test]
async fn a_file_has_no_visible_name_until_it_is_written() {
    let tables = Tables::on_disk();
    tables.put(&[("d/a.csv", "n\n1\n")]).await;
    let store = tables.context.runtime_env().object_store(ObjectStoreUrl::local_filesystem()).unwrap();
    let path = Path::from_absolute_path(tables.directory.path().join("d/b#1")).unwrap();
    let mut upload = store.put_multipart(&path).await.unwrap();
    upload.put_part("n\n2\n".into()).await.unwrap();
    assert_eq!(tables.read("d").await.unwrap(), ["1"]);
    upload.complete().await.unwrap();
    assert_eq!(tables.read("d").await.unwrap(), ["1", "2"]);
    store.delete(&path).await.unwrap();
    assert_eq!(std::fs::read_dir(tables.directory.path().join("d")).unwrap().count(), 1);
}

#[tokio::test]
async fn the_log_of_a_stream_says_which_files_count() {
    let log = |names: &[&str]| {
        let entry = |name: &&str| {
            format!("\n{{\"path\":\"file:///moved/since/{name}\",\"size\":4,\"action\":\"add\"}}")
        };
        format!("v1{}", names.iter().map(entry).collect::<String>())
    };
    for tables in [Tables::on_disk(), Tables::in_store()] {
        tables
            .put(&[("s/k=a b/0.csv", "n\n0\n"), ("s/k=c/0.csv", "n\n1\n"), ("s/k=c/failed.csv", "n\n1\n")])
            .await;
        tables
            .put(&[
                ("s/_spark_metadata/9.compact", &log(&["k=a%20b/0.csv"])),
                ("s/_spark_metadata/10", &log(&["k=c/0.csv"])),
            ])
            .await;
        assert_eq!(tables.read("s/").await.unwrap(), ["0,a b", "1,c"]);
        tables.put(&[("s/_spark_metadata/12", &log(&["k=c/gone.csv"]))]).await;
        assert!(friendly(&tables.read("s").await.unwrap_err()).contains("lacks batch 11"));
        tables.put(&[("s/_spark_metadata/11", &log(&[]))]).await;
        assert!(friendly(&tables.read("s").await.unwrap_err()).contains("gone.csv, which is missing"));
    }
}

#[tokio::test]
async fn tables_of_lake_formats_are_refused_by_name() {
    let tables = Tables::on_disk();
    for (format, metadata, data) in [
        ("Delta", "_delta_log/00000000000000000000.json", "a.csv"),
        ("Hudi", ".hoodie/hoodie.properties", "k=1/a.csv"),
        ("Iceberg", "metadata/00000-8f1c.metadata.json", "data/a.csv"),
        ("Paimon", "snapshot/snapshot-1", "bucket-0/a.csv"),
    ] {
        tables
            .put(&[(&format!("{format}/k=1/{metadata}"), "{}"), (&format!("{format}/k=1/{data}"), "n\n1\n")])
            .await;
        let error = friendly(&tables.read(&format!("{format}/k=1")).await.unwrap_err());
        assert!(error.contains(&format!("is a table of {format}")), "{error}");
    }
    assert!(friendly(&tables.read("Delta/").await.unwrap_err()).contains("k=1 is a table of Delta"));
    assert_eq!(tables.read("Delta/k=1/*.csv").await.unwrap(), ["1"]);
}
