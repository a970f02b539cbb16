//! Calls of functions: of rows, of groups, with lambdas, and those that give several rows.

use super::names::call_text;
use super::{Names, Value, int, long, text};
use crate::faults::{Fault, Result};
use crate::lower::{has, is_aggregate, is_window};
use crate::resolve::Resolver;
use crate::scope::new_id;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::expr::Unnest;
use firesteel_spark_functions::{self as functions, Argument, Kind, Over, Typed};
use firesteel_spark_tree::{CastMode, DataType, Expression};

impl Resolver<'_> {
    pub(super) fn function(
        &mut self,
        call: &Expression,
        over: Option<Over>,
        names: Names<'_>,
    ) -> Result<Value> {
        if let Some((function, arguments)) = self.python_called(call, false) {
            if matches!(call, Expression::Function { distinct, filter, .. } if *distinct || filter.is_some())
            {
                return Err(super::python::misplaced(&function.name, "with DISTINCT or FILTER"));
            }
            return self.python_call(&function, arguments, over, names);
        }
        if let Some(value) = self.sql_call(call, over.is_some(), names)? {
            return Ok(value);
        }
        let Expression::Function { name, arguments, distinct, filter, ignore_nulls, within_group, .. } = call
        else {
            return Err(not_for_windows("this expression"));
        };
        // No registered function hides one with this prefix.
        let lower = name.strip_prefix("builtin.").unwrap_or(name).to_lowercase();
        if let Some(function) = self.catalog.test_function(&lower) {
            return self.test_call(&function, arguments, names);
        }
        let kind = functions::kind(&lower).ok_or_else(|| functions::unresolved(name))?;
        let arguments = &*super::named::positional(&lower, arguments)?;
        match (kind, &over) {
            (Kind::Scalar | Kind::Generator, Some(_)) => return Err(not_for_windows(name)),
            (Kind::Scalar, None)
                if *distinct || filter.is_some() || ignore_nulls.is_some() || !within_group.is_empty() =>
            {
                let message = format!(
                    "`{name}` is no aggregate: it takes no DISTINCT, FILTER, IGNORE NULLS or WITHIN GROUP"
                );
                return Err(Fault::new(
                    "INVALID_SQL_SYNTAX.FUNCTION_WITH_UNSUPPORTED_SYNTAX",
                    "42000",
                    message,
                ));
            }
            (Kind::Scalar, None) => return self.scalar(&lower, arguments, names),
            (Kind::Generator, None) => {
                let message = format!(
                    "`{name}` gives several rows, and cannot stand inside an expression; make a column of it first"
                );
                return Err(Fault::new("UNSUPPORTED_GENERATOR.NESTED_IN_EXPRESSIONS", "42K0E", message));
            }
            (Kind::Window, None) => {
                return Err(Fault::new(
                    "WINDOW_FUNCTION_WITHOUT_OVER_CLAUSE",
                    "42601",
                    format!("`{name}` needs OVER (…)"),
                ));
            }
            (Kind::Aggregate | Kind::Window, _) => {}
        }
        // In `SELECT sum(a) AS a … ORDER BY sum(a)` the argument is the column.
        let names = Names { aliases_first: false, ..names };
        if lower == "count"
            && arguments.is_empty()
            && self.session.conf.flag("spark.sql.legacy.allowParameterlessCount", false)
        {
            return Ok(Value::new(
                self.total("count", [super::null(&DataType::Integer)?])?,
                "count()".to_owned(),
            ));
        }
        let values = match arguments {
            [Expression::Star { target, .. }] if lower == "count" && target.is_empty() && !distinct => {
                vec![Value::new(int(1), "1".to_owned())]
            }
            arguments => self.arguments(arguments, names)?,
        };
        let mut shown = call_text(&lower, &values, *distinct);
        let orders = within_group.iter().map(|order| self.order(order, names));
        let (order, keys): (Vec<_>, Vec<_>) = orders.collect::<Result<Vec<_>>>()?.into_iter().unzip();
        if !keys.is_empty() {
            shown += &super::names::within_group(&lower, &keys);
        }
        let filter = filter.as_ref().map(|filter| self.value(filter, names)).transpose()?;
        if let Some(filter) = &filter {
            self.truth(filter.clone())?;
            shown += &format!(" FILTER (WHERE {})", filter.text);
        }
        let (values, filter) = (typed(values), filter.map(|filter| filter.typed));
        let value = match over {
            Some(over) => functions::window(
                &lower,
                values,
                *distinct,
                filter,
                *ignore_nulls,
                Over { within_group: order, ..over },
                self.session,
            )?,
            None if values
                .iter()
                .any(|value| has(&value.expr, |part| is_aggregate(part) || is_window(part))) =>
            {
                let message = format!(
                    "\"{shown}\" has an aggregate or a window inside an aggregate; make a column of the inner one first"
                );
                return Err(Fault::new("NESTED_AGGREGATE_FUNCTION", "42607", message));
            }
            None => {
                functions::aggregate(&lower, values, *distinct, filter, order, *ignore_nulls, self.session)?
            }
        };
        let as_integer =
            lower == "grouping_id" && self.session.conf.flag("spark.sql.legacy.integerGroupingId", false);
        let value = if as_integer { self.cast(value, &DataType::Integer)? } else { value };
        Ok(Value::new(self.of_outer_groups(value)?, shown))
    }

    pub(super) fn arguments(&mut self, arguments: &[Expression], names: Names<'_>) -> Result<Vec<Value>> {
        let mut values = Vec::with_capacity(arguments.len());
        for argument in arguments {
            match argument {
                Expression::Star { .. } | Expression::Regex { .. } => {
                    let all = self.values(std::slice::from_ref(argument), names)?;
                    values.extend(
                        all.into_iter()
                            .filter(|value| value.metadata.as_deref() != Some(crate::INTERNAL_COLUMN)),
                    );
                }
                _ if super::is_pattern(argument) => {
                    values.extend(self.values(std::slice::from_ref(argument), names)?)
                }
                // A cast has a name only where it is a whole column.
                Expression::Cast { .. } => values.push(Value { name: None, ..self.value(argument, names)? }),
                argument => values.push(self.value(argument, names)?),
            }
        }
        Ok(values)
    }

    /// A call of [`crate::ResolverContext::test_function`], whose counts are of the type `BIGINT`.
    fn test_call(
        &mut self,
        function: &datafusion::logical_expr::ScalarUDF,
        arguments: &[Expression],
        names: Names<'_>,
    ) -> Result<Value> {
        let values = self.arguments(arguments, names)?;
        let shown = call_text(function.name(), &values, false);
        let Ok([value, second, mut third]) = <[_; 3]>::try_from(Vec::from_iter(typed(values))) else {
            return Err(Fault::new(
                "WRONG_NUM_ARGS.WITHOUT_SUGGESTION",
                "42605",
                format!("{shown} needs three arguments"),
            ));
        };
        if third.data_type == DataType::Integer {
            third = self.cast(third, &DataType::Long)?;
        }
        let expr = function.call(vec![value.expr, second.expr, third.expr]);
        Ok(Value::new(functions::Typed { expr, ..value }, shown))
    }

    /// The schema that Spark takes for the one argument of `to_avro`.
    fn avro_schema(&mut self, argument: &[Expression], names: Names<'_>) -> Result<Value> {
        let scope = names.scope.without_filtered_nulls();
        let value = self.arguments(argument, Names { scope: &scope, index: None, ..names })?.remove(0);
        let schema = functions::avro_type(&value.typed.data_type, value.typed.nullable)?.to_string();
        if schema.contains("\"null\"") {
            if names.scope.filtered.iter().any(|id| id == crate::filtered_nulls::IN_DOUBT) {
                let way_out = format!("Pass the schema that the consumers have, such as {schema}");
                return Err(crate::filtered_nulls::refusal(&way_out));
            }
            let read = value.typed.expr.column_refs();
            let unions = scope
                .columns
                .iter()
                .filter(|own| own.nullable && read.iter().any(|read| read.name == own.id));
            self.written_as_unions.extend(unions.map(|own| own.id.clone()));
        }
        Ok(Value::new(text(&schema), String::new()))
    }

    fn scalar(&mut self, name: &str, arguments: &[Expression], names: Names<'_>) -> Result<Value> {
        if arguments.iter().any(|argument| matches!(argument, Expression::Lambda { .. })) {
            return self.with_lambdas(name, arguments, names);
        }
        let mut values = match name {
            "when" | "case" | "if" => self.branches(arguments, names)?,
            _ => self.arguments(arguments, names)?,
        };
        if let ("assert_true", [condition]) = (name, values.as_slice()) {
            let message = format!("'{}' is not true!", condition.text);
            values.push(Value::new(text(&message), message));
        }
        if let ("element_at", [_, written], [_, index]) = (name, arguments, &mut values[..]) {
            index.typed.nullable &= !self.is_total_arithmetic(written, names);
        }
        let shown = call_text(name, &values, false);
        if let ("to_avro", [_]) = (name, values.as_slice()) {
            values.push(self.avro_schema(arguments, names)?);
        }
        let values = self.padded_operands(name, values)?;
        let called = match (name, values.as_slice()) {
            ("window" | "session_window", _) => Some(name.to_owned()),
            (_, [value]) if functions::is_cast(name) => value.name.clone(),
            _ => None,
        };
        // A window of the event time is one, too.
        let is_of_time = matches!(name, "window" | "session_window" | "window_time");
        let delay =
            values.first().filter(|_| is_of_time).and_then(|time| crate::stream::delay_ms(&time.metadata));
        let value = match name {
            "struct" => {
                let fields = field_names(&values, |at| format!("col{}", at + 1));
                self.structure(fields.iter().map(String::as_str).zip(typed(values)))?
            }
            "arrays_zip" => {
                functions::arrays_zip(field_names(&values, |at| at.to_string()), typed(values), self.session)?
            }
            // A row has the same number on each level, so a seed would repeat its value.
            _ if self.nesting.is_recursive_term && functions::seed_position(name).is_some() => {
                if functions::seed_position(name).is_some_and(|at| values.len() > at) {
                    let what = format!("`{name}` with a seed in the recursive part of a query");
                    return Err(firesteel_spark_tree::Condition::unsupported(what)
                        .instead("the same without a seed")
                        .into());
                }
                self.call(name, typed(values))?
            }
            "input_file_name" | "input_file_block_start" | "input_file_block_length" => {
                self.call(name, names.scope.file.iter().map(|file| file.typed()))?
            }
            _ => self.call(name, self.seeded(name, typed(values), names)?)?,
        };
        let is_parsed_map =
            name == "from_json" && matches!(value.data_type, firesteel_spark_tree::DataType::Map { .. });
        let metadata = crate::stream::with_delay(None, delay);
        Ok(Value {
            name: called.or(is_parsed_map.then(|| "entries".to_owned())),
            metadata,
            ..Value::new(value, shown)
        })
    }

    /// Whether it is never NULL, although Spark calls a remainder or a cast nullable. In ANSI mode they fail instead.
    fn is_total_arithmetic(&mut self, expression: &Expression, names: Names<'_>) -> bool {
        const TOTAL: [&str; 10] = ["+", "-", "*", "/", "%", "pmod", "abs", "round", "floor", "rand"];

        match expression {
            _ if !self.session.ansi => false,
            Expression::Function { name, arguments, .. } if TOTAL.contains(&name.as_str()) => {
                arguments.iter().all(|argument| self.is_total_arithmetic(argument, names))
            }
            Expression::Cast { child, to, mode: CastMode::Session, .. } if functions::is_integral(to) => {
                self.is_total_arithmetic(child, names)
            }
            Expression::Column { .. } | Expression::Literal(_) => self
                .value(expression, names)
                .is_ok_and(|value| !value.typed.nullable && functions::is_number(&value.typed.data_type)),
            _ => false,
        }
    }

    /// The arguments of a `CASE`, of which only the first is evaluated for each row.
    fn branches(&mut self, arguments: &[Expression], names: Names<'_>) -> Result<Vec<Value>> {
        let outer = self.nesting.branch;
        let mut values = Vec::new();

        for (at, argument) in (0..).zip(arguments) {
            if at > 0 {
                self.nesting.branch = outer.wrapping_mul(1009).wrapping_add(at);
            }
            let resolved = self.arguments(std::slice::from_ref(argument), names);
            self.nesting.branch = outer;
            values.extend(resolved?);
        }
        Ok(values)
    }

    /// A seed makes chance a function of the row, so that `rand() AS r` is one value wherever `r` is named. In a lambda each element needs
    /// its own value, and so no seed.
    fn seeded(&self, name: &str, mut arguments: Vec<Typed>, names: Names<'_>) -> Result<Vec<Typed>> {
        let Some(at) = functions::seed_position(name) else { return Ok(arguments) };

        if !names.variables.is_empty() {
            arguments.truncate(at);
        } else if arguments.len() == at {
            arguments.push(long(self.catalog.seed()));
        } else if let Some(seed) = arguments.get_mut(at)
            && self.nesting.branch != 0
            && matches!(seed.data_type, DataType::Integer | DataType::Long)
        {
            // Spark draws only for the rows that take a branch, so its number is independent of the condition's.
            *seed = self.call("^", [seed.clone(), long(i64::from(self.nesting.branch) << 32)])?;
        }
        Ok(arguments)
    }

    fn with_lambdas(&mut self, name: &str, written: &[Expression], names: Names<'_>) -> Result<Value> {
        let (mut arguments, mut texts) = (Vec::new(), Vec::new());
        for (at, argument) in written.iter().enumerate() {
            let Expression::Lambda { parameters, body } = argument else {
                let value = self.value(argument, names)?;
                texts.push(value.text);
                arguments.push(Argument::Value(value.typed));
                continue;
            };
            let types = functions::lambda_parameters(name, &arguments, at, parameters.len())?;
            // The depth tells the variables of nested lambdas apart, and equal lambdas stay equal for GROUP BY.
            let ids: Vec<String> =
                (0..parameters.len()).map(|at| format!("x{}", names.variables.len() + at)).collect();
            let mut variables = names.variables.to_vec();
            for ((parameter, id), (data_type, nullable)) in parameters.iter().zip(&ids).zip(types) {
                variables.push((parameter.clone(), functions::lambda_variable(id, &data_type, nullable)));
            }
            let body = self.value(body, Names { variables: &variables, ..names })?;
            texts.push(format!(
                "lambdafunction({}{})",
                body.text,
                ", namedlambdavariable()".repeat(ids.len())
            ));
            arguments.push(Argument::Lambda { parameters: ids, body: body.typed });
        }
        if matches!(name, "aggregate" | "reduce") && texts.len() == 3 {
            texts.push("lambdafunction(namedlambdavariable(), namedlambdavariable())".to_owned());
        }
        Ok(Value::new(
            functions::higher_order(name, arguments, self.session)?,
            format!("{name}({})", texts.join(", ")),
        ))
    }

    /// The columns of a generator, which may have an alias; `None` if it is none.
    pub fn generated(
        &mut self,
        expression: &Expression,
        outer: bool,
        names: Names<'_>,
    ) -> Result<Option<Vec<Value>>> {
        if let Some((function, arguments)) = self.python_called(expression, true)
            && self.python_called(expression, false).is_none()
        {
            return self.python_generator(&function, arguments, outer, names).map(Some);
        }
        match expression {
            Expression::Alias { child, names: aliases, .. } => {
                self.generated(child, outer, names)?.map(|values| Self::aliased(values, aliases)).transpose()
            }
            Expression::Function { name, arguments, .. }
                if functions::kind(name) == Some(Kind::Generator) =>
            {
                let arguments = self.arguments(&super::named::positional(name, arguments)?, names)?;
                self.generator(name, typed(arguments), outer).map(Some)
            }
            _ => Ok(None),
        }
    }

    pub fn aliased(values: Vec<Value>, aliases: &[String]) -> Result<Vec<Value>> {
        if values.len() != aliases.len() {
            let message = format!(
                "the generator gives {} columns, and has the names {}",
                values.len(),
                aliases.join(", ")
            );
            return Err(Fault::new("UDTF_ALIAS_NUMBER_MISMATCH", "42802", message));
        }
        Ok(values.into_iter().zip(aliases).map(|(value, name)| value.renamed(name)).collect())
    }

    pub fn generator(&self, name: &str, arguments: Vec<Typed>, outer: bool) -> Result<Vec<Value>> {
        let generated = functions::generator(name, arguments, self.session)?;
        let DataType::Array { element, .. } = generated.rows.data_type else { return Ok(Vec::new()) };
        // The alias tells two generators over one array apart: they give their product.
        let list = Unnest {
            expr: Box::new(generated.rows.expr.alias(new_id(name))),
            outer: outer || generated.outer,
        };
        let element = Typed { expr: Expr::Unnest(list), data_type: *element, nullable: true };
        let columns = generated.columns.into_iter().enumerate().map(|(at, (name, data_type, nullable))| {
            let value = if generated.of_fields {
                functions::field(element.clone(), at, self.session)?
            } else {
                element.clone()
            };
            Ok(Value::named(Typed { expr: value.expr, data_type, nullable: nullable || outer }, &name))
        });
        columns.collect()
    }
}

fn typed(values: Vec<Value>) -> Vec<Typed> {
    values.into_iter().map(|value| value.typed).collect()
}

fn field_names(values: &[Value], unnamed: impl Fn(usize) -> String) -> Vec<String> {
    let field = |value: &Value| {
        let is_field =
            matches!(&value.typed.expr, Expr::ScalarFunction(call) if call.name().starts_with("spark_field"));
        value.text.rsplit_once('.').filter(|_| is_field).map(|(_, field)| field.to_owned())
    };
    let name = |(at, value): (usize, &Value)| {
        value.name.clone().or_else(|| field(value)).unwrap_or_else(|| unnamed(at))
    };
    values.iter().enumerate().map(name).collect()
}

pub(super) fn not_for_windows(what: &str) -> Fault {
    let message = format!("{what} is neither an aggregate nor a window function, so it takes no OVER");
    Fault::new("UNSUPPORTED_EXPR_FOR_WINDOW", "42P20", message)
}
