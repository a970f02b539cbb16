//! The interpreter of SQL scripting: `BEGIN … END`.

use crate::catalog::Locals;
use crate::constants::row_of;
use crate::context::StatementContext;
use crate::dynamic::rows_of;
use crate::statements::Output;
use datafusion::common::ScalarValue;
use firesteel_spark_tree::{
    Catch, Compound, Condition, DataType, Handler, LoopKind, Node, Relation, ScriptStep, Statement,
};

/// Why the steps of a block were not run to their end.
enum Interruption<'s> {
    Leave(&'s str),
    Iterate(&'s str),
    Error(Box<Condition>),
}

impl From<Condition> for Interruption<'_> {
    fn from(error: Condition) -> Self {
        Self::Error(Box::new(error))
    }
}

type Flow<'s> = Result<(), Interruption<'s>>;

struct Interpreter<'p> {
    cx: &'p StatementContext<'p>,
    /// The rows of the last query.
    result: Output,
    /// Those that the blocks so far have declared, and those that the user has been warned of.
    conditions: Vec<String>,
}

impl StatementContext<'_> {
    pub fn run_script(&self, script: &Compound) -> Result<Output, Condition> {
        let mut interpreter = Interpreter { cx: self, result: Output::default(), conditions: Vec::new() };
        match interpreter.block(script, &self.locals) {
            Err(Interruption::Error(error)) => Err(*error),
            // The parser has checked that each label is inside the script.
            _ => Ok(interpreter.result),
        }
    }
}

impl Interpreter<'_> {
    fn block<'s>(&mut self, block: &'s Compound, outside: &Locals) -> Flow<'s> {
        self.warn_of_unknown_conditions(block);

        let locals = outside.nested(block.label.as_deref(), Vec::new());
        match self.steps(&block.steps, &locals) {
            Err(Interruption::Leave(label)) if block.label.as_deref() == Some(label) => Ok(()),
            Err(Interruption::Error(error)) => match handler_for(&block.handlers, &error) {
                Some(handler) => self.step(&handler.body, &locals),
                None => Err(Interruption::Error(error)),
            },
            outcome => outcome,
        }
    }

    /// Spark refuses such a script. Here it runs, because the list may lack the conditions of a newer Spark.
    fn warn_of_unknown_conditions(&mut self, block: &Compound) {
        let of_spark = || include_str!("conditions.txt").lines().skip(1);
        let declared = block.conditions.iter().filter(|name| !self.conditions.contains(name)).cloned();
        self.conditions.extend(Vec::from_iter(declared));

        for catch in block.handlers.iter().flat_map(|handler| &handler.catches) {
            let Catch::Condition(name) = catch else { continue };
            let class = name.split('.').next().unwrap_or_default();
            if self.conditions.contains(name)
                || class.starts_with('_')
                || class.starts_with("DELTA_")
                || of_spark().any(|known| known == class)
            {
                continue;
            }

            let nearest = firesteel_common::nearest(class, of_spark());
            let hint = nearest.map_or_else(String::new, |nearest| format!(". Did you mean {nearest}?"));
            self.cx
                .engine
                .notify(format!("there is no error condition {name}, so its handler catches nothing{hint}"));
            self.conditions.push(name.clone());
        }
    }

    fn steps<'s>(&mut self, steps: &'s [ScriptStep], locals: &Locals) -> Flow<'s> {
        steps.iter().try_for_each(|step| self.step(step, locals))
    }

    fn step<'s>(&mut self, step: &'s ScriptStep, locals: &Locals) -> Flow<'s> {
        match step {
            ScriptStep::Statement(statement) => {
                let (cx, statement) = self.cx.renewed(locals.clone()).prepare(Statement::clone(statement))?;
                let is_query = matches!(&statement, Statement::Query(query) if !matches!(query.node, Node::Catalog { .. }));
                let output = cx.execute(statement)?;
                if is_query {
                    self.result = output;
                }
                Ok(())
            }
            ScriptStep::Refused(error) => Err(Interruption::Error(error.clone())),
            ScriptStep::Compound(block) => self.block(block, locals),
            ScriptStep::Branch { arms, otherwise } => {
                for (test, steps) in arms {
                    if self.holds(test, locals)? {
                        return self.steps(steps, locals);
                    }
                }
                self.steps(otherwise, locals)
            }
            ScriptStep::Loop { label, kind, body } => match self.repeat(label.as_deref(), kind, body, locals)
            {
                Err(Interruption::Leave(left)) if label.as_deref() == Some(left) => Ok(()),
                outcome => outcome,
            },
            ScriptStep::Leave(label) => Err(Interruption::Leave(label)),
            ScriptStep::Iterate(label) => Err(Interruption::Iterate(label)),
        }
    }

    fn repeat<'s>(
        &mut self,
        label: Option<&str>,
        kind: &LoopKind,
        body: &'s [ScriptStep],
        locals: &Locals,
    ) -> Flow<'s> {
        if let LoopKind::For { variable, query } = kind {
            let (cx, query) = self.query(query, locals)?;
            // All rows first: the body may write to the query's tables.
            let Output { schema, batches } = cx.execute(Statement::Query(query))?;
            for (batch, row) in
                batches.iter().flat_map(|batch| (0..batch.num_rows()).map(move |row| (batch, row)))
            {
                let locals = locals.nested(variable.as_deref(), Vec::new());
                for (field, value) in schema.iter().zip(row_of(batch, row, &schema)?) {
                    locals.innermost().inspect(|scope| scope.put(&field.name, value, None));
                }
                self.round(label, body, &locals)?;
            }
            return Ok(());
        }
        loop {
            if matches!(kind, LoopKind::While(test) if !self.holds(test, locals)?) {
                return Ok(());
            }
            self.round(label, body, locals)?;
            if matches!(kind, LoopKind::Until(test) if self.holds(test, locals)?) {
                return Ok(());
            }
        }
    }

    fn round<'s>(&mut self, label: Option<&str>, body: &'s [ScriptStep], locals: &Locals) -> Flow<'s> {
        // A loop without a query can be cancelled, too.
        self.cx.wait(std::future::ready(()))?;
        match self.steps(body, locals) {
            Err(Interruption::Iterate(next)) if label == Some(next) => Ok(()),
            outcome => outcome,
        }
    }

    /// NULL counts as false.
    fn holds(&self, test: &Statement, locals: &Locals) -> Result<bool, Condition> {
        let (cx, query) = self.query(test, locals)?;
        match cx.first_rows(&query)?.1.concat().as_slice() {
            [value] if value.data_type == DataType::Boolean => {
                Ok(value.expr.as_literal() == Some(&ScalarValue::Boolean(Some(true))))
            }
            _ => Err(Condition::new(
                "INVALID_BOOLEAN_STATEMENT",
                "22546",
                "a condition of the script is not of the type BOOLEAN",
            )),
        }
    }
}

impl<'p> Interpreter<'p> {
    fn query(
        &self,
        statement: &Statement,
        locals: &Locals,
    ) -> Result<(StatementContext<'p>, Relation), Condition> {
        let (cx, statement) = self.cx.renewed(locals.clone()).prepare(statement.clone())?;
        Ok((
            cx,
            rows_of(statement)
                .ok_or_else(|| Condition::unsupported("FOR over a statement that is no query"))?,
        ))
    }
}

/// The handler that names the error most exactly. None catches a cancellation, or an internal error.
fn handler_for<'s>(handlers: &'s [Handler], error: &Condition) -> Option<&'s Handler> {
    if error.name == "OPERATION_CANCELED" || error.state.starts_with("XX") {
        return None;
    }
    let general = if error.state.starts_with("02") { Catch::NotFound } else { Catch::SqlException };
    let class = error.name.split('.').next().unwrap_or_default();
    [
        Catch::Condition(error.name.clone()),
        Catch::Condition(class.to_owned()),
        Catch::SqlState(error.state.to_owned()),
        general,
    ]
    .iter()
    .find_map(|catch| handlers.iter().find(|handler| handler.catches.contains(catch)))
}
