//! The object store of a shadow run, beside a store that is really changed.

use firesteel_engine::store::shadow::ShadowStore;
use futures::TryStreamExt;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutMode, Result};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;

const KEYS: [&str; 8] = ["t", "t-1", "t/a", "t/b", "t/k=1/a", "t/k=1/b", "t/k=2/a", "u/a"];
const DIRECTORIES: [&str; 5] = ["", "t", "t/k=1", "t/k=2", "u"];

fn shadow_of(real: &Arc<InMemory>, directory: &std::path::Path) -> ShadowStore {
    let outputs = || BTreeSet::from(["t".to_owned()]);
    ShadowStore::open(Arc::clone(real) as _, directory.to_owned(), Arc::new(outputs)).unwrap()
}

/// All that a reader can find out.
async fn seen(store: &dyn ObjectStore) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for key in KEYS {
        let content = async { store.get(&key.into()).await?.bytes().await };
        lines.push(format!("{key}: {:?}", content.await.ok()));
    }
    for directory in DIRECTORIES.map(Path::from) {
        let listed: Vec<_> = store
            .list(Some(&directory))
            .map_ok(|object| (object.location, object.size))
            .try_collect()
            .await?;
        let later = store.list_with_offset(Some(&directory), &"t/b".into());
        let later: Vec<_> = later.map_ok(|object| object.location).try_collect().await?;
        let children = store.list_with_delimiter(Some(&directory)).await?;
        let files = Vec::from_iter(children.objects.into_iter().map(|object| object.location));
        lines.push(format!("{directory}: {listed:?} {later:?} {files:?} {:?}", children.common_prefixes));
    }
    Ok(lines)
}

async fn change(store: &dyn ObjectStore, (kind, from, to): (u8, &str, &str), content: String) -> Result<()> {
    let (from, to) = (Path::from(from), Path::from(to));
    match kind {
        0 => store.put(&to, content.into()).await.map(drop),
        1 => store.put_opts(&to, content.into(), PutMode::Create.into()).await.map(drop),
        2 => {
            let version = object_store::UpdateVersion { e_tag: store.head(&to).await?.e_tag, version: None };
            store.put_opts(&to, content.into(), PutMode::Update(version.clone()).into()).await?;
            store.put_opts(&to, "stale".into(), PutMode::Update(version).into()).await.map(drop)
        }
        3 => store.delete(&to).await,
        4 => store.copy(&from, &to).await,
        5 => store.copy_if_not_exists(&from, &to).await,
        _ => store.rename_if_not_exists(&from, &to).await,
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn it_looks_like_a_changed_store_and_changes_none(
        existing in prop::sample::subsequence(KEYS.to_vec(), 0..=KEYS.len()),
        steps in prop::collection::vec((0..7u8, prop::sample::select(&KEYS[..]), prop::sample::select(&KEYS[..])), 1..12),
    ) {
        let directory = tempfile::tempdir().unwrap();
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
            let real = Arc::new(InMemory::new());
            for key in existing {
                real.put(&key.into(), key.into()).await.unwrap();
            }
            let before = seen(real.as_ref()).await.unwrap();
            let changed = real.fork();
            let shadow = shadow_of(&real, &directory.path().join("first"));

            for (number, step) in steps.into_iter().enumerate() {
                let outcome = change(&shadow, step, format!("step {number}")).await;
                let expected = change(&changed, step, format!("step {number}")).await;
                assert_eq!(outcome.is_ok(), expected.is_ok(), "{outcome:?}");
                assert_eq!(seen(&shadow).await.unwrap(), seen(&changed).await.unwrap());
            }
            assert_eq!(seen(real.as_ref()).await.unwrap(), before);

            // Under another name it is read from its journal, as by a later run.
            let _ = std::fs::rename(directory.path().join("first"), directory.path().join("later"));
            let later = shadow_of(&real, &directory.path().join("later"));
            assert_eq!(seen(&later).await.unwrap(), seen(&changed).await.unwrap());
        });
    }
}

#[tokio::test]
async fn a_table_that_it_has_written_does_not_show_what_production_adds() {
    let directory = tempfile::tempdir().unwrap();
    let real = Arc::new(InMemory::new());
    real.put(&"t/a".into(), "old".into()).await.unwrap();
    let shadow = shadow_of(&real, directory.path());
    shadow.put(&"t/b".into(), "ours".into()).await.unwrap();
    let before = seen(&shadow).await.unwrap();

    real.put(&"t/b".into(), "theirs".into()).await.unwrap();
    real.put(&"t/k=1/a".into(), "theirs".into()).await.unwrap();
    assert_eq!(seen(&shadow).await.unwrap(), before);

    real.put(&"u/a".into(), "an input".into()).await.unwrap();
    assert!(shadow.head(&"u/a".into()).await.is_ok());
}
