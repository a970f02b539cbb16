//! The links of all Markdown files, and the pages of the manual that list others.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").canonicalize().unwrap()
}

/// Skips hidden directories, build directories and virtual environments.
fn markdown_files(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let entry = entry.unwrap();
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_generated = ["CACHEDIR.TAG", "pyvenv.cfg"].iter().any(|marker| path.join(marker).exists());
        if is_generated || name.starts_with('.') || name == "target" {
            continue;
        }

        if entry.file_type().unwrap().is_dir() {
            files.extend(markdown_files(&path));
        } else if name.ends_with(".md") {
            files.push(path);
        }
    }
    files
}

/// The text outside of fenced code blocks.
fn prose(page: &Path) -> String {
    fs::read_to_string(page).unwrap().split("```").step_by(2).collect()
}

/// The anchors of a page's headings, as GitHub makes them.
fn anchors(page: &Path) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for heading in prose(page).lines().filter(|line| line.starts_with('#')) {
        let mut slug = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        slug.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');

        let mut anchor = slug.clone();
        let mut repeats = 0;
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    anchors
}

#[derive(Debug, PartialEq)]
struct RelativeLink {
    file: PathBuf,
    anchor: String,
}

impl RelativeLink {
    fn resolve(page: &Path, target: &str) -> Self {
        let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
        let file = if path.is_empty() { page.to_owned() } else { page.parent().unwrap().join(path) };
        Self { file: file.canonicalize().unwrap_or(file), anchor: anchor.to_owned() }
    }

    fn exists(&self) -> bool {
        self.file.exists() && (self.anchor.is_empty() || anchors(&self.file).contains(&self.anchor))
    }
}

fn links(page: &Path) -> Vec<RelativeLink> {
    let text = prose(page);
    let targets = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    targets
        .filter(|target| !target.contains("://"))
        .map(|target| RelativeLink::resolve(page, target))
        .collect()
}

#[test]
fn every_relative_link_has_its_file_and_heading() {
    let mut checked = 0;
    let mut broken = Vec::new();
    for page in markdown_files(&repository()) {
        for link in links(&page) {
            checked += 1;
            if !link.exists() {
                broken.push(format!("{}: {link:?}", page.display()));
            }
        }
    }

    assert!(checked > 100, "only {checked} links were found");
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn the_index_lists_every_page() {
    let index = repository().join("docs/README.md");
    let listed = links(&index);
    for page in markdown_files(&repository().join("docs")) {
        assert!(page == index || listed.iter().any(|link| link.file == page), "{index:?} lacks {page:?}");
    }
}

#[test]
fn the_compatibility_page_links_every_list_of_differences() {
    let page = repository().join("docs/start/compatibility.md");
    let listed = links(&page);
    for file in markdown_files(&repository().join("docs")) {
        for anchor in anchors(&file) {
            if anchor.starts_with("what-differs") || anchor == "what-is-missing" {
                let section = RelativeLink { file: file.clone(), anchor };
                assert!(listed.contains(&section), "{page:?} lacks {section:?}");
            }
        }
    }
}
