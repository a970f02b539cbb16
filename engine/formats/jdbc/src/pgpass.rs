//! PostgreSQL's password file: lines of `host:port:database:user:password`.

use crate::error::{Result, invalid};
use firesteel_common::Secret;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

/// The password of the first line that matches. `*` matches anything, and `\` escapes `:` and itself.
pub fn find_password(file: &str, wanted: [&str; 4]) -> Option<Secret> {
    file.lines().filter(|line| !line.starts_with('#')).find_map(|line| {
        let (mut fields, mut letters) = (vec![String::new()], line.chars());
        while let Some(letter) = letters.next() {
            match letter {
                ':' => fields.push(String::new()),
                '\\' => fields.last_mut()?.push(letters.next().unwrap_or('\\')),
                letter => fields.last_mut()?.push(letter),
            }
        }
        let matches = fields.iter().zip(wanted).all(|(field, wanted)| field == "*" || field == wanted);
        fields.get(4).filter(|_| matches).map(Secret::new)
    })
}

/// From `PGPASSFILE` or `~/.pgpass`, where the driver runs.
pub(crate) fn look_up(wanted: [&str; 4]) -> Result<Option<Secret>> {
    let at_home = || Some(PathBuf::from(std::env::var_os("HOME")?).join(".pgpass"));
    let Some(path) = std::env::var_os("PGPASSFILE").map(PathBuf::from).or_else(at_home) else {
        return Ok(None);
    };
    let (Ok(about), Ok(file)) = (path.metadata(), std::fs::read(&path)) else { return Ok(None) };
    match find_password(&String::from_utf8_lossy(&file), wanted) {
        Some(_) if about.permissions().mode() & 0o077 != 0 => Err(invalid(format!(
            "others may read {0}, so its password is not used; run chmod 600 {0}",
            path.display()
        ))),
        found => Ok(found),
    }
}
