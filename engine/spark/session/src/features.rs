//! What a statement uses, in the words of the settings' triggers, and the checks of settings and options that rest on it.

use crate::context::StatementContext;
use crate::engine::EngineSession;
use crate::session::Session;
use firesteel_spark_files::format_name;
use firesteel_spark_plans::Part;
use firesteel_spark_settings::{Direction, Feature, check_options};
use firesteel_spark_tree::{
    CatalogCommand, Condition, DataType, Expression, Field, GroupKind, JoinCondition, JoinKind, Node,
    Options, SetOperator, Statement,
};

/// Tells the user of settings that will not do what they do in Spark.
pub fn warn_of_settings(session: &Session, engine: &dyn EngineSession) {
    let warnings = session.settings(|settings| settings.take_warnings());
    warnings.into_iter().for_each(|warning| engine.notify(warning));
}

impl StatementContext<'_> {
    pub fn check_part(&self, part: Part<'_>) -> Result<(), Condition> {
        self.guard.check(|| match part {
            Part::Relation(node, rows) => {
                let mut features = columns(&rows.fields());
                features.extend([plain("query")].into_iter().chain(of_node(node)));
                if let Node::Read { format, .. } = node {
                    features.push(("read", self.format_name(format.as_deref())));
                }
                features
            }
            Part::Value(expression, data_type) => {
                let mut features = Vec::from_iter(of_expression(expression, data_type));
                add_types("type", data_type, &mut features);
                features
            }
        })
    }

    pub fn check_statement(&self, statement: &Statement) -> Result<(), Condition> {
        let name = match statement {
            Statement::CreateTable(_) | Statement::SaveAsTable(..) => "create-table",
            Statement::CreateView(_) => "create-view",
            Statement::AlterTable { .. } => "alter-table",
            Statement::Write(_)
            | Statement::InsertInto(_)
            | Statement::OverwriteWhere(..)
            | Statement::OverwritePartitions(_)
            | Statement::Lake(_) => "insert",
            Statement::CreateFunction(_) => "create-function",
            Statement::DropTable { view: false, .. } => "drop-table",
            Statement::Query(query)
                if matches!(query.node, Node::Catalog { command: CatalogCommand::DropTable, .. }) =>
            {
                "drop-table"
            }
            // `SET` has to be able to correct an invalid value.
            _ => return Ok(()),
        };
        self.guard.check(|| vec![("statement", name.to_owned())])
    }

    /// Before files are read or written.
    pub fn check_files(
        &self,
        direction: Direction,
        format: Option<&str>,
        options: &Options,
    ) -> Result<(), Condition> {
        let format = self.format_name(format);
        let mut options = options.clone();
        // Names with a blank are not the user's: they carry what a statement says of its write.
        options.retain(|name, _| !name.contains(' '));
        // Spark hands such settings to the format's library, as it does options.
        let own = format!("{format}.");
        for (key, value) in self.functions.conf.all() {
            let name = key.trim_start_matches("spark.hadoop.");
            let encrypts_files =
                ["parquet.crypto.", "parquet.encryption."].iter().any(|start| name.starts_with(start))
                    && firesteel_spark_settings::FormatOption::is_listed(&format, name);
            if (name.starts_with(&own) || encrypts_files) && !firesteel_common::hadoop::has_effect(name) {
                options.entry(name.to_lowercase()).or_insert_with(|| value.clone());
            }
        }
        self.check_hadoop_settings(direction, &format, &options)?;

        for warning in check_options(&format, direction, &options)? {
            self.engine.notify(warning);
        }
        self.guard.check(|| vec![(direction.name(), format)])
    }

    /// A filter of paths would change the rows, and the others only names and sizes of files.
    fn check_hadoop_settings(
        &self,
        direction: Direction,
        format: &str,
        options: &Options,
    ) -> Result<(), Condition> {
        const PLAIN_FILES: [&str; 8] = ["avro", "binaryfile", "csv", "json", "orc", "parquet", "text", "xml"];
        if !PLAIN_FILES.iter().any(|plain| plain.eq_ignore_ascii_case(format)) {
            return Ok(());
        }

        let refusal = |scope| {
            [options, self.functions.conf.all()]
                .into_iter()
                .find_map(|given| firesteel_common::hadoop::refusal(scope, given))
        };
        if matches!(direction, Direction::Read) {
            return refusal("reads")
                .map_or(Ok(()), |message| Err(Condition::new("UNSUPPORTED_FEATURE", "0A000", message)));
        }

        if let Some(message) = refusal("writes") {
            self.engine.notify(message);
        }
        Ok(())
    }

    fn format_name(&self, format: Option<&str>) -> String {
        format_name(self.format_or_default(format))
    }
}

fn plain(kind: &'static str) -> Feature {
    (kind, String::new())
}

fn of_node(node: &Node) -> Vec<Feature> {
    let operation = |name: &str| vec![("set-operation", name.to_owned())];
    let kinds: &[&'static str] = match node {
        Node::SetOperation { operator: SetOperator::Union, .. } => return operation("union"),
        Node::SetOperation { operator: SetOperator::Intersect, .. } => return operation("intersect"),
        Node::SetOperation { operator: SetOperator::Except, .. } => return operation("except"),
        Node::Catalog { .. } => return vec![("statement", "show".to_owned())],
        Node::Table { .. } => &["table"],
        Node::Join { kind, condition: JoinCondition::None, .. } if *kind != JoinKind::Cross => {
            return vec![("join", "unconditional".to_owned())];
        }
        Node::Join { .. } => &["join"],
        Node::Aggregate { pivot: Some(_), .. } => &["group", "pivot"],
        Node::Aggregate { kind: GroupKind::GroupBy | GroupKind::All, .. } => &["group"],
        Node::Aggregate { .. } => &["group", "grouping-sets"],
        Node::PivotRows { .. } => &["pivot"],
        Node::Having { .. } => &["having"],
        Node::Sort { .. } => &["sort"],
        Node::With { .. } => &["with"],
        Node::ShowString { .. } | Node::HtmlString { .. } => &["show"],
        Node::PythonMap { .. } | Node::PythonCogroup { .. } | Node::PythonTable { .. } => &["python"],
        _ => &[],
    };
    kinds.iter().copied().map(plain).collect()
}

fn of_expression(expression: &Expression, data_type: &DataType) -> Option<Feature> {
    match expression {
        Expression::Function { name, .. } => Some(("function", name.to_lowercase())),
        Expression::Window { function, .. } => of_expression(function, data_type),
        Expression::Literal(_) => Some(("literal", type_name(data_type))),
        Expression::Cast { to, .. } => Some(("cast", type_name(to))),
        Expression::Extract { .. } => Some(plain("subscript")),
        Expression::Subquery { .. } => Some(plain("subquery")),
        Expression::Python { .. } => Some(plain("python")),
        _ => None,
    }
}

fn columns(fields: &[Field]) -> Vec<Feature> {
    let mut features = Vec::new();
    fields.iter().for_each(|field| add_types("column", &field.data_type, &mut features));
    features
}

/// A type and all types inside it.
fn add_types(kind: &'static str, data_type: &DataType, features: &mut Vec<Feature>) {
    features.push((kind, type_name(data_type)));
    match data_type {
        DataType::Array { element, .. } => add_types(kind, element, features),
        DataType::Map { key, value, .. } => {
            [key, value].iter().for_each(|part| add_types(kind, part, features))
        }
        DataType::Struct(fields) => {
            fields.iter().for_each(|field| add_types(kind, &field.data_type, features))
        }
        _ => {}
    }
}

/// Without lengths, precisions or units.
fn type_name(data_type: &DataType) -> String {
    data_type.type_name().split(['(', ' ']).next().unwrap_or_default().to_owned()
}
