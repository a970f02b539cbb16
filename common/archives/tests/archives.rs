use firesteel_archives::unpack;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use tar::EntryType::{self, Link, Regular, Symlink};

/// Entries are a kind, a name, and the content or what they link to. Names are written as they are, which the builder would refuse.
fn tar(entries: &[(EntryType, &str, &str)]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (kind, name, text) in entries {
        let mut header = tar::Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        let content = if *kind == Regular { text.as_bytes() } else { b"" };
        if *kind != Regular {
            header.set_link_name_literal(text).unwrap();
        }
        header.set_entry_type(*kind);
        header.set_mode(0o4777);
        header.set_size(content.len() as u64);
        header.set_cksum();
        archive.append(&header, content).unwrap();
    }
    archive.into_inner().unwrap()
}

fn unpacked(archive: &[u8]) -> (tempfile::TempDir, std::io::Result<()>) {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("archive"), archive).unwrap();
    std::fs::write(dir.path().join("beside"), "untouched").unwrap();
    let outcome = unpack(&dir.path().join("archive"), &dir.path().join("out"), 1 << 20);
    assert_eq!(std::fs::read_to_string(dir.path().join("beside")).unwrap(), "untouched");
    (dir, outcome)
}

#[test]
fn every_kind_of_archive_gives_its_files_without_special_rights() {
    let plain = tar(&[(Regular, "./bin/tool", "text")]);
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(&plain).unwrap();
    let mut zipped = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    zipped.start_file("bin/tool", zip::write::SimpleFileOptions::default().unix_permissions(0o700)).unwrap();
    zipped.write_all(b"text").unwrap();
    for archive in [packed.finish().unwrap(), zipped.finish().unwrap().into_inner(), plain] {
        let (dir, outcome) = unpacked(&archive);
        outcome.unwrap();
        let tool = dir.path().join("out/bin/tool");
        assert_eq!(std::fs::read_to_string(&tool).unwrap(), "text");
        assert_eq!(tool.metadata().unwrap().permissions().mode() & 0o7777, 0o755);
    }
}

#[test]
fn nothing_is_written_or_linked_outside() {
    let cases: [&[_]; 4] = [
        &[(Regular, "../beside", "x")],
        &[(Symlink, "up", ".."), (Regular, "up/beside", "x")],
        &[(Link, "same", "../beside")],
        &[(Symlink, "up", ".."), (Link, "same", "up/beside")],
    ];
    for entries in cases {
        let error = unpacked(&tar(entries)).1.unwrap_err().to_string();
        assert!(error.contains("leads out of it"), "{entries:?}: {error}");
    }
    unpacked(&tar(&[(Symlink, "name", "../beside"), (Regular, "name", "x")])).1.unwrap();
}

#[test]
fn what_is_too_large_or_no_archive_is_refused() {
    let error = |archive: &[u8]| unpacked(archive).1.unwrap_err().to_string();
    assert!(error(&tar(&[(Regular, "large", &"x".repeat(2 << 20))])).contains("more than the 1 MiB"));
    assert!(error(b"print('hello')").contains("no .tar"));
}
