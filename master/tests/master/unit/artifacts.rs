use firesteel_common::Secret;
use firesteel_master::artifacts::*;
use firesteel_master::consensus::Encryption;
use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::SystemTime;

const ABC: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

async fn has(store: &Artifacts, sha256: &str) -> bool {
    store.read(sha256).await.unwrap().is_some()
}

async fn content(store: &Artifacts, sha256: &str) -> io::Result<Vec<u8>> {
    store.read(sha256).await.unwrap().unwrap().read_to_end(u64::MAX).await
}

async fn store_abc(store: &Artifacts) -> String {
    let mut upload = store.upload().await.unwrap();
    upload.write(b"a").await.unwrap();
    upload.write(b"bc").await.unwrap();
    let (sha256, bytes) = upload.finish().await.unwrap();
    assert_eq!(bytes, 3);
    sha256
}

#[tokio::test]
async fn an_artifact_is_stored_once_under_its_hash_and_is_private() {
    let dir = tempfile::tempdir().unwrap();
    let store = Artifacts::open(dir.path()).await.unwrap();
    assert!(!has(&store, ABC).await);
    assert!(store.read(ABC).await.unwrap().is_none());
    assert_eq!(store_abc(&store).await, ABC);
    assert_eq!(store_abc(&store).await, ABC, "twice is harmless");
    assert_eq!(content(&store, ABC).await.unwrap(), b"abc");
    let artifacts = dir.path().join("artifacts");
    let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&artifacts), 0o700);
    assert_eq!(mode(&artifacts.join(ABC)), 0o600);
    assert_eq!(std::fs::read_dir(artifacts).unwrap().count(), 1);
}

#[tokio::test]
async fn with_a_storage_key_no_artifact_is_plain_on_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let script = b"password = 'hunter2'\n".repeat(200_000);
    let plain = Artifacts::open(dir.path()).await.unwrap();
    let mut upload = plain.upload().await.unwrap();
    upload.write(&script).await.unwrap();
    let (earlier, _) = upload.finish().await.unwrap();

    let store = plain.encrypted(Encryption::new(Some(&Secret::new("key"))));
    assert!(content(&store, &earlier).await.unwrap() == script, "what is from before the key opens");
    store.encrypt_earlier().await.unwrap();
    assert_eq!(store_abc(&store).await, ABC);

    let file = |sha256: &str| dir.path().join("artifacts").join(sha256);
    assert!(!String::from_utf8_lossy(&std::fs::read(file(&earlier)).unwrap()).contains("hunter2"));
    assert_ne!(std::fs::read(file(ABC)).unwrap(), b"abc");
    assert!(content(&store, &earlier).await.unwrap() == script);
    assert_eq!(content(&store, ABC).await.unwrap(), b"abc");
}

#[tokio::test]
async fn an_encrypted_artifact_that_was_changed_or_cut_is_damaged() {
    let dir = tempfile::tempdir().unwrap();
    let store =
        Artifacts::open(dir.path()).await.unwrap().encrypted(Encryption::new(Some(&Secret::new("key"))));
    store_abc(&store).await;
    let file = dir.path().join("artifacts").join(ABC);
    let whole = std::fs::read(&file).unwrap();

    let mut changed = whole.clone();
    *changed.last_mut().unwrap() ^= 1;
    for damaged in [&changed, &whole[..whole.len() - 1], &whole[..whole.len() - 40]] {
        std::fs::write(&file, damaged).unwrap();
        assert!(is_damage(&content(&store, ABC).await.unwrap_err()));
    }
}

#[tokio::test]
async fn too_large_and_interrupted_uploads_leave_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let limits = Limits { bytes_max: 4 << 20, ..Limits::default() };
    let store = Artifacts::open_with(dir.path(), limits).await.unwrap();
    let mut large = store.upload().await.unwrap();
    let chunk = vec![0; 1 << 20];
    for _ in 0..4 {
        large.write(&chunk).await.unwrap();
    }
    let error = large.write(b"x").await.unwrap_err();
    assert_eq!(error.to_string(), "the file is larger than 4 MiB");
    drop(large);
    let mut half = store.upload().await.unwrap();
    half.write(b"half").await.unwrap();
    drop(half);
    assert_eq!(std::fs::read_dir(dir.path().join("artifacts")).unwrap().count(), 0);

    std::fs::write(dir.path().join("artifacts/.upload-9"), "left by a crash").unwrap();
    Artifacts::open(dir.path()).await.unwrap();
    assert_eq!(std::fs::read_dir(dir.path().join("artifacts")).unwrap().count(), 0);
}

#[tokio::test]
async fn an_upload_leaves_the_log_its_share_of_the_disk() {
    /// Of 100 GiB, with 8 MiB more free than is kept for the log before anything is uploaded.
    fn space(dir: &Path) -> io::Result<Space> {
        let files = std::fs::read_dir(dir)?.map(|file| Ok(file?.metadata()?.len()));
        let used = files.sum::<io::Result<u64>>()?;
        Ok(Space { free_bytes: FREE_BYTES_MIN + (8 << 20) - used, total_bytes: 100 << 30 })
    }
    let dir = tempfile::tempdir().unwrap();
    let store = Artifacts::open_with(dir.path(), Limits { space, ..Limits::default() }).await.unwrap();
    let mut large = store.upload().await.unwrap();
    let chunk = vec![0; 1 << 20];
    let mut written = 0;
    let error = loop {
        match large.write(&chunk).await {
            Ok(()) => written += 1,
            Err(error) => break error,
        }
    };
    assert!(matches!(error, ArtifactError::NoSpace { .. }), "{error}");
    assert!((8..=8 + (LOOK_EVERY_BYTES >> 20) + 1).contains(&written), "{written} MiB");
    drop(large);
    assert_eq!(store_abc(&store).await, ABC, "what it took is free again");
    let small = Space { free_bytes: 0, total_bytes: 10 << 30 };
    assert_eq!(small.reserve() >> 20, 512, "of a small disk less is kept");
}

#[tokio::test]
async fn an_empty_file_is_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let store = Artifacts::open(dir.path()).await.unwrap();
    let (sha256, bytes) = store.upload().await.unwrap().finish().await.unwrap();
    assert_eq!(bytes, 0);
    assert!(has(&store, &sha256).await);
}

#[tokio::test]
async fn a_sweep_takes_what_is_old_and_unused() {
    let dir = tempfile::tempdir().unwrap();
    let store = Artifacts::open(dir.path()).await.unwrap();
    store_abc(&store).await;
    let none = BTreeSet::new();
    assert_eq!(store.sweep(&none).await.unwrap(), 0, "its submission may be on the way");
    let (now, file) = (SystemTime::now(), dir.path().join("artifacts").join(ABC));
    let set_modified = |path: &Path, at| {
        std::fs::File::options().write(true).open(path).unwrap().set_modified(at).unwrap();
    };
    set_modified(&file, now - 2 * GRACE);
    assert_eq!(store.sweep(&BTreeSet::from([ABC.to_owned()])).await.unwrap(), 0, "in use");
    assert!(store.renew(ABC).await && !store.renew("other").await);
    assert_eq!(store.sweep(&none).await.unwrap(), 0, "somebody is about to use it");
    set_modified(&file, now + 2 * GRACE);
    assert_eq!(store.sweep(&none).await.unwrap(), 0, "a clock was set back: it is as new as can be");
    set_modified(&file, now - 2 * GRACE);
    assert_eq!(store.sweep(&none).await.unwrap(), 1);
    assert!(!has(&store, ABC).await);
}

#[tokio::test]
async fn a_sweep_takes_broken_uploads_and_leaves_those_that_go_on() {
    let dir = tempfile::tempdir().unwrap();
    let store = Artifacts::open(dir.path()).await.unwrap();
    let mut goes_on = store.upload().await.unwrap();
    let left = dir.path().join("artifacts/.upload-77");
    std::fs::write(&left, "left by a disk that was full").unwrap();
    let none = BTreeSet::new();
    assert_eq!(store.sweep(&none).await.unwrap(), 0);
    let old = SystemTime::now() - 2 * GRACE;
    std::fs::File::options().write(true).open(&left).unwrap().set_modified(old).unwrap();
    // A directory in the place of a file cannot be removed: that is told, and the others go all the same.
    for n in 0..8 {
        std::fs::create_dir(dir.path().join(format!("artifacts/{n}"))).unwrap();
        let directory = std::fs::File::open(dir.path().join(format!("artifacts/{n}"))).unwrap();
        directory.set_modified(old).unwrap();
    }
    assert!(store.sweep(&none).await.is_err());
    assert!(!left.exists());
    goes_on.write(b"abc").await.unwrap();
    assert_eq!(goes_on.finish().await.unwrap().0, ABC);
}
