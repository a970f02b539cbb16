//! The mount table of ViewFS. The library follows its links, but knows no directories above them.

use firesteel_common::hadoop::MOUNT_TABLE;
use std::collections::BTreeMap;

#[derive(Debug)]
pub struct MountTable {
    name: String,
    /// Each with a slash at its end.
    mount_points: Vec<String>,
    has_fallback: bool,
    /// The mount points of other file systems, with their targets. The library would refuse the whole table for them.
    foreign: Vec<(String, String)>,
}

impl MountTable {
    /// Rewrites the table's settings as the library needs them: with hosts in lower case, as all other settings have them, and with
    /// a fallback, to which [`Self::check`] lets no path come unless there was one.
    pub fn take(name: &str, settings: &mut BTreeMap<String, String>) -> Self {
        let prefix = format!("{MOUNT_TABLE}{name}.link");
        let is_own =
            |key: &String| key.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(&prefix));
        let links = Vec::from_iter(settings.extract_if(.., |key, _| is_own(key)));

        let mut table = Self {
            name: name.to_owned(),
            mount_points: Vec::new(),
            has_fallback: false,
            foreign: Vec::new(),
        };
        let fallback = format!("{prefix}Fallback");
        for (key, target) in links {
            let host_end = target.match_indices('/').nth(2).map_or(target.len(), |(at, _)| at);
            let target = target[..host_end].to_lowercase() + &target[host_end..];
            match key[prefix.len()..].strip_prefix('.') {
                Some(path) => {
                    let mount_point = format!("{}/", path.trim_end_matches('/'));
                    table.mount_points.push(mount_point.clone());
                    if !target.starts_with("hdfs:") {
                        table.foreign.push((mount_point, firesteel_common::redacted(&target).into_owned()));
                        continue;
                    }
                    settings.entry(fallback.clone()).or_insert_with(|| target.clone());
                    settings.insert(format!("{prefix}.{path}"), target);
                }
                None => {
                    table.has_fallback = true;
                    settings.insert(fallback.clone(), target);
                }
            }
        }
        table
    }

    /// Why the library would answer wrongly for this absolute path.
    pub fn check(&self, path: &str) -> Result<(), String> {
        let directory = format!("{}/", path.trim_end_matches('/'));
        if let Some(below) =
            self.mount_points.iter().find(|mount| mount.starts_with(&directory) && **mount != directory)
        {
            return Err(format!("it has the mount point {below} below it; name each mount point by itself"));
        }
        if let Some((mount, target)) = self.foreign.iter().find(|(mount, _)| directory.starts_with(mount)) {
            return Err(format!("{mount} is a link to {target}, which is not HDFS; use that address"));
        }
        match self.has_fallback || self.mount_points.iter().any(|mount| directory.starts_with(mount)) {
            true => Ok(()),
            false => Err(format!("no setting {MOUNT_TABLE}{}.link.PATH mounts it", self.name)),
        }
    }
}
