//! A pod's volumes, secrets and scratch space, from Spark's settings. Pure.

use super::PREFIX;
use super::pod::{LOCAL_DIRS, PodBuilder};
use crate::{ManagerError, Role, SparkConf};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Volumes with such names are scratch space.
const LOCAL_DIR: &str = "spark-local-dir-";
const DEFAULT_LOCAL_DIR: &str = "/var/data/spark-local-dir";

pub(super) fn add(builder: &mut PodBuilder, conf: &SparkConf, role: Role) -> Result<(), ManagerError> {
    for (secret, path) in conf.with_prefix(&format!("{PREFIX}{role}.secrets.")) {
        let name = format!("{}-volume", secret.replace('.', "-"));
        builder.mount(&name, json!({"secret": {"secretName": secret}}), json!({"mountPath": path}));
    }

    let prefix = format!("{PREFIX}{role}.volumes.");
    let keys = conf.with_prefix(&prefix).into_iter().map(|(key, _)| key);
    let volumes = keys
        .filter_map(|key| key.split_once('.'))
        .map(|(kind, rest)| (kind, rest.split('.').next().unwrap_or(rest)));
    for (kind, name) in BTreeSet::from_iter(volumes) {
        let volume = Volume { conf, prefix: format!("{prefix}{kind}.{name}.") };
        builder.mount(name, volume.source(kind)?, volume.mount()?);
    }
    add_scratch_space(builder, conf)
}

fn add_scratch_space(builder: &mut PodBuilder, conf: &SparkConf) -> Result<(), ManagerError> {
    let mounts = builder.container["volumeMounts"].as_array().into_iter().flatten();
    let mounts =
        mounts.filter(|mount| mount["name"].as_str().is_some_and(|name| name.starts_with(LOCAL_DIR)));
    let mut paths = Vec::from_iter(mounts.filter_map(|mount| mount["mountPath"].as_str().map(str::to_owned)));

    if paths.is_empty() {
        let is_in_memory = conf.flag("spark.kubernetes.local.dirs.tmpfs")? == Some(true);
        let source = json!({"emptyDir": if is_in_memory { json!({"medium": "Memory"}) } else { json!({}) }});
        builder.mount(&format!("{LOCAL_DIR}1"), source, json!({"mountPath": DEFAULT_LOCAL_DIR}));
        paths.push(DEFAULT_LOCAL_DIR.to_owned());
    }
    builder.set_variables([(LOCAL_DIRS.to_owned(), paths.join(","))]);
    Ok(())
}

struct Volume<'a> {
    conf: &'a SparkConf,
    prefix: String,
}

impl Volume<'_> {
    fn optional(&self, key: &str) -> Option<&str> {
        self.conf.get(&format!("{}{key}", self.prefix))
    }

    fn required(&self, key: &str) -> Result<&str, ManagerError> {
        self.optional(key)
            .ok_or_else(|| ManagerError::InvalidSetting(format!("{}{key} is missing", self.prefix)))
    }

    fn is_read_only(&self) -> Result<bool, ManagerError> {
        Ok(self.conf.flag(&format!("{}mount.readOnly", self.prefix))? == Some(true))
    }

    fn mount(&self) -> Result<Value, ManagerError> {
        Ok(json!({
            "mountPath": self.required("mount.path")?,
            "readOnly": self.is_read_only()?,
            "subPath": self.optional("mount.subPath"),
            "subPathExpr": self.optional("mount.subPathExpr"),
        }))
    }

    fn source(&self, kind: &str) -> Result<Value, ManagerError> {
        Ok(match kind {
            "hostPath" => {
                json!({"hostPath": {"path": self.required("options.path")?, "type": self.optional("options.type")}})
            }
            "nfs" => {
                json!({"nfs": {"server": self.required("options.server")?, "path": self.required("options.path")?}})
            }
            "emptyDir" => {
                json!({"emptyDir": {"medium": self.optional("options.medium"), "sizeLimit": self.optional("options.sizeLimit")}})
            }
            "persistentVolumeClaim" => match self.required("options.claimName")? {
                // Kubernetes makes this claim with the pod and deletes it with the pod, so the driver needs no right to claims.
                "OnDemand" => json!({"ephemeral": {"volumeClaimTemplate": {"spec": {
                    "accessModes": ["ReadWriteOnce"],
                    "storageClassName": self.optional("options.storageClass"),
                    "resources": {"requests": {"storage": self.required("options.sizeLimit")?}},
                }}}}),
                claim => {
                    json!({"persistentVolumeClaim": {"claimName": claim, "readOnly": self.is_read_only()?}})
                }
            },
            _ => {
                return Err(ManagerError::InvalidSetting(format!(
                    "{}…: {kind} is none of hostPath, emptyDir, nfs and persistentVolumeClaim\nhint: a pod template can have any volume",
                    self.prefix
                )));
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_volumes(settings: &[(&str, &str)]) -> Result<PodBuilder, ManagerError> {
        let keys = settings.iter().map(|(key, value)| (format!("{PREFIX}executor.volumes.{key}"), *value));
        let mut builder = PodBuilder { pod: json!({}), container: json!({}) };
        add(&mut builder, &SparkConf::from_iter(keys), Role::Executor).map(|()| builder)
    }

    #[test]
    fn a_volume_for_scratch_space_takes_the_place_of_the_usual_one() {
        let usual = with_volumes(&[]).unwrap();
        assert_eq!(usual.container["env"][0]["value"], DEFAULT_LOCAL_DIR);

        let own = with_volumes(&[
            ("persistentVolumeClaim.spark-local-dir-a.mount.path", "/fast"),
            ("persistentVolumeClaim.spark-local-dir-a.options.claimName", "OnDemand"),
            ("persistentVolumeClaim.spark-local-dir-a.options.sizeLimit", "500Gi"),
        ])
        .unwrap();
        let [volume] = own.pod["spec"]["volumes"].as_array().unwrap().as_slice() else { panic!("{own:?}") };
        assert_eq!(
            volume["ephemeral"]["volumeClaimTemplate"]["spec"]["resources"]["requests"]["storage"],
            "500Gi"
        );
        assert_eq!(own.container["env"][0]["value"], "/fast");
    }

    #[test]
    fn a_volume_that_cannot_be_mounted_is_refused() {
        let error = |settings| with_volumes(settings).unwrap_err().to_string();
        assert!(
            error(&[("hostPath.data.mount.path", "/data")])
                .ends_with("hostPath.data.options.path is missing")
        );
        assert!(error(&[("csi.data.mount.path", "/data")]).contains("csi is none of"));
    }
}
