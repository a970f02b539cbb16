//! Lists the files of `engine/python` and `engine/jvm`, which the program carries.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn sources(directory: &Path, found: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            sources(&path, found)?;
        } else if path.extension().is_some_and(|end| end == "py" || end == "java") {
            found.push(path);
        }
    }
    Ok(())
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    embed(Path::new("python"), "package.rs")?;
    embed(Path::new("jvm"), "jvm.rs")
}

fn embed(root: &Path, file: &str) -> Result<(), Box<dyn std::error::Error>> {
    let mut found = Vec::new();
    println!("cargo::rerun-if-changed={}", root.display());
    sources(root, &mut found)?;
    found.sort();
    let mut list = String::from("&[");
    for path in found {
        list += &format!("({:?}, {:?}),", path.strip_prefix(root)?, fs::read_to_string(&path)?);
    }
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join(file), list + "]")?)
}
