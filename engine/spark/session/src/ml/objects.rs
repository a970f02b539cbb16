//! The models and summaries of a session.

use firesteel_spark_ml::{Model, Object};
use firesteel_spark_tree::Condition;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

const HELPER_ID: &str = "______ML_CONNECT_HELPER______";

/// What a client calls a method on.
pub enum Target {
    Helper,
    Object(Object),
}

#[derive(Default)]
pub struct MlObjects(Mutex<BTreeMap<String, Object>>);

impl MlObjects {
    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Object>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn keep(&self, object: Object) -> String {
        let id = uuid::Uuid::new_v4().to_string();
        self.all().insert(id.clone(), object);
        id
    }

    pub fn target(&self, id: &str) -> Result<Target, Condition> {
        if id == HELPER_ID {
            Ok(Target::Helper)
        } else {
            self.all().get(id).cloned().map(Target::Object).ok_or_else(|| gone(id))
        }
    }

    pub fn model(&self, id: &str) -> Result<Model, Condition> {
        if let Some(Object::Model(model)) = self.all().get(id) {
            Ok(Model::clone(model))
        } else {
            Err(gone(id))
        }
    }

    pub fn remove(&self, id: &str) -> bool {
        let removed = self.all().remove(id);
        removed.is_some()
    }

    /// Returns how many there were.
    pub fn clear(&self) -> usize {
        let all = std::mem::take(&mut *self.all());
        all.len()
    }

    /// A line of JSON for each model.
    pub fn described(&self) -> Vec<String> {
        let line = |(id, object): (&String, &Object)| match object {
            Object::Model(model) => Some(
                serde_json::json!({ "id": id, "class": model.name(), "size": model.bytes() }).to_string(),
            ),
            Object::Summary(_) => None,
        };
        self.all().iter().filter_map(line).collect()
    }
}

fn gone(id: &str) -> Condition {
    let message = format!("there is no model {id} in this session; fit or load it again");
    Condition::new("CONNECT_ML.CACHE_INVALID", "XX000", message).with("objectName", id)
}
