//! The object store of a shadow run, beside a store that is really changed.

use firesteel_engine::store::shadow::{Area, ShadowStore, Sharing};
use futures::TryStreamExt;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutMode, Result};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;

const KEYS: [&str; 8] = ["t", "t-1", "t/a", "t/b", "t/k=1/a", "t/k=1/b", "t/k=2/a", "u/a"];
const DIRECTORIES: [&str; 5] = ["", "t", "t/k=1", "t/k=2", "u"];

fn shadow_of(real: &Arc<InMemory>, journal: &std::path::Path, area: &Area, sharing: Sharing) -> ShadowStore {
    let outputs = move || BTreeSet::from_iter((sharing != Sharing::AsExecutor).then(|| "t".to_owned()));
    ShadowStore::open(Arc::clone(real) as _, journal.to_owned(), area.clone(), sharing, Arc::new(outputs))
        .unwrap()
}

async fn content(store: &dyn ObjectStore, key: &str) -> Option<bytes::Bytes> {
    store.get(&key.into()).await.ok()?.bytes().await.ok()
}

/// All that a reader can find out.
async fn seen(store: &dyn ObjectStore) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for key in KEYS {
        lines.push(format!("{key}: {:?}", content(store, key).await));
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
        6 => {
            let mut upload = store.put_multipart(&to).await?;
            upload.put_part(content.into()).await?;
            upload.complete().await.map(drop)
        }
        7 if from != to => store.rename(&from, &to).await,
        _ => store.rename_if_not_exists(&from, &to).await,
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn it_looks_like_a_changed_store_and_changes_none(
        existing in prop::sample::subsequence(KEYS.to_vec(), 0..=KEYS.len()),
        steps in prop::collection::vec(((0..9u8, prop::sample::select(&KEYS[..]), prop::sample::select(&KEYS[..])), any::<bool>()), 1..12),
        is_on_cluster: bool,
    ) {
        let directory = tempfile::tempdir().unwrap();
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
            let real = Arc::new(InMemory::new());
            for key in existing {
                real.put(&key.into(), key.into()).await.unwrap();
            }
            let before = seen(real.as_ref()).await.unwrap();
            let changed = real.fork();
            let (area, sharing) = match is_on_cluster {
                true => (Area::new(Arc::new(InMemory::new()), "area".into()), Sharing::AsDriver),
                false => (Area::on_disk(&directory.path().join("area")).unwrap(), Sharing::Alone),
            };
            let shadow = shadow_of(&real, &directory.path().join("first"), &area, sharing);
            let executor = shadow_of(&real, &directory.path().join("executor"), &area, Sharing::AsExecutor);

            for (number, (step, is_of_executor)) in steps.into_iter().enumerate() {
                // An executor gets its keys from the driver, which names no real object that it has deleted.
                let mut is_of_executor = is_of_executor && is_on_cluster;
                for key in [step.1, step.2] {
                    is_of_executor &= content(&changed, key).await.is_some() || content(real.as_ref(), key).await.is_none();
                }
                let outcome = change(if is_of_executor { &executor } else { &shadow }, step, format!("step {number}")).await;
                let expected = change(&changed, step, format!("step {number}")).await;
                assert_eq!(outcome.is_ok(), expected.is_ok(), "{outcome:?}");

                // News of several steps pile up meanwhile.
                if !is_of_executor {
                    assert_eq!(seen(&shadow).await.unwrap(), seen(&changed).await.unwrap());
                }
                for key in KEYS.into_iter().filter(|_| is_on_cluster) {
                    let expected = content(&changed, key).await;
                    assert!(expected.is_none() || content(&executor, key).await == expected, "{key}");
                }
            }
            assert_eq!(seen(real.as_ref()).await.unwrap(), before);

            // Under another name it is read from its journal, as by a later run.
            let _ = std::fs::rename(directory.path().join("first"), directory.path().join("later"));
            let later = shadow_of(&real, &directory.path().join("later"), &area, sharing);
            assert_eq!(seen(&later).await.unwrap(), seen(&changed).await.unwrap());
        });
    }
}

#[tokio::test]
async fn a_table_that_it_has_written_does_not_show_what_production_adds() {
    let directory = tempfile::tempdir().unwrap();
    let real = Arc::new(InMemory::new());
    real.put(&"t/a".into(), "old".into()).await.unwrap();
    let shadow =
        shadow_of(&real, directory.path(), &Area::on_disk(directory.path()).unwrap(), Sharing::Alone);
    shadow.put(&"t/b".into(), "ours".into()).await.unwrap();
    let before = seen(&shadow).await.unwrap();

    real.put(&"t/b".into(), "theirs".into()).await.unwrap();
    real.put(&"t/k=1/a".into(), "theirs".into()).await.unwrap();
    assert_eq!(seen(&shadow).await.unwrap(), before);

    real.put(&"u/a".into(), "an input".into()).await.unwrap();
    assert!(shadow.head(&"u/a".into()).await.is_ok());
}
