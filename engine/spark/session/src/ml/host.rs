//! What the operators of `pyspark.ml` get of a session.

use crate::catalog::Names;
use crate::context::StatementContext;
use crate::directory::Directory;
use arrow::array::RecordBatch;
use firesteel_spark_ml::Host;
use firesteel_spark_plans::{Resolved, ResolverContext, Rows};
use firesteel_spark_tree::{Condition, Options, Relation, SaveMode, Write, WriteTarget};
use std::any::Any;

pub struct InSession<'a> {
    pub cx: &'a StatementContext<'a>,
    /// Of the query that the call is a part of. Each action resolves that anew, and gets the first one's results.
    pub names: Option<&'a Names<'a>>,
}

impl Host for InSession<'_> {
    fn resolve(&self, relation: &Relation) -> Result<Rows, Condition> {
        self.names
            .map_or_else(|| self.cx.resolve(relation), |names| names.resolve(relation))
            .map(|resolved| resolved.rows)
    }

    fn collect(&self, rows: Rows) -> Result<Vec<RecordBatch>, Condition> {
        let plan = Resolved::from(rows).plan()?;
        match self.names {
            Some(names) => names.rows(plan),
            None => self.cx.run(self.cx.query(plan))?.collect(),
        }
    }

    fn cache(&self, name: &str, rows: Rows) -> Result<(Rows, Box<dyn Any>), Condition> {
        self.cx.check_runnable()?;
        let (fields, plan) = (rows.fields(), rows.unordered_plan()?);
        let (scan, cache) = self.cx.cached_scan(name, plan)?;
        Ok((Rows::of(scan, &fields)?, Box::new(cache)))
    }

    fn write(&self, input: Relation, format: &str, path: &str) -> Result<(), Condition> {
        self.cx.save(Write {
            input,
            target: WriteTarget::Path(path.to_owned()),
            format: Some(format.to_owned()),
            mode: SaveMode::ErrorIfExists,
            partition_by: Vec::new(),
            sort_by: Vec::new(),
            options: Options::new(),
        })
    }

    fn clear(&self, path: &str, overwrites: bool) -> Result<(), Condition> {
        let refuse = |why: &str| {
            Err(Condition::new("PATH_ALREADY_EXISTS", "42K04", format!("the path {path} {why}"))
                .with("outputPath", path))
        };
        let directory = Directory::open(self.cx, path)?;
        let files = directory.files()?;
        let is_of_model = |file: &datafusion::object_store::ObjectMeta| {
            let first =
                file.location.prefix_match(&directory.location.root).and_then(|mut parts| parts.next());
            first.is_some_and(|first| MODEL_DIRECTORIES.contains(&first.as_ref()))
        };
        if files.is_empty() {
            return Ok(());
        } else if !overwrites {
            return refuse("already exists; write().overwrite().save(path) replaces it");
        } else if !files.iter().any(is_of_model) {
            return refuse("has files, and no model; delete it yourself, or choose another");
        }
        directory.delete_all();
        self.cx.session.cache().changed(&directory.address());
        if directory.files()?.is_empty() {
            Ok(())
        } else {
            refuse("cannot be deleted; check its permissions")
        }
    }

    fn iteration(&self, done: usize, total: usize, loss: Option<f64>) {
        self.cx.engine.iteration_ended(done, total, loss);
    }

    fn notify(&self, notice: String) {
        self.cx.engine.notify(notice);
    }
}

/// A saved model has one of these, also if it was cut short. A mistyped path must not cost other files.
const MODEL_DIRECTORIES: [&str; 5] = ["metadata", "data", "stages", "itemFactors", "treesMetadata"];
