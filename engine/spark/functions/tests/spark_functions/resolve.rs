//! SQL as functions see it: names are columns of one table, calls are calls of this crate.

use firesteel_spark_functions::{
    Argument, Kind, Order, Over, Session, Typed, aggregate, cast, extract, higher_order, kind,
    lambda_parameters, lambda_variable, literal, scalar, window,
};
use firesteel_spark_tree::{Condition, Expression, Literal, SortOrder};

pub struct Names<'a> {
    pub session: &'a Session,
    pub columns: &'a [(String, Typed)],
    pub variables: Vec<(String, Typed)>,
}

type Resolved = Result<Typed, Condition>;

impl Names<'_> {
    fn find(&self, name: &str) -> Resolved {
        let known = self
            .variables
            .iter()
            .rev()
            .chain(self.columns)
            .find(|(known, _)| known.eq_ignore_ascii_case(name));
        known
            .map(|(_, value)| value.clone())
            .ok_or_else(|| Condition::new("UNRESOLVED_COLUMN", "42703", name))
    }

    fn order(&mut self, order: &SortOrder) -> Result<Order, Condition> {
        let value = self.resolve(&order.child)?;
        Ok(Order {
            value,
            descending: order.descending,
            nulls_first: order.nulls_first.unwrap_or(!order.descending),
        })
    }

    pub fn resolve(&mut self, expression: &Expression) -> Resolved {
        match expression {
            Expression::Literal(value) => literal(value),
            Expression::Column { parts, .. } => {
                let [name, fields @ ..] = parts.as_slice() else {
                    return Err(Condition::unsupported("no name"));
                };
                let field = |value, name: &String| {
                    extract(value, literal(&Literal::String(name.clone()))?, self.session)
                };
                fields.iter().try_fold(self.find(name)?, field)
            }
            Expression::LambdaVariable(name) => self.find(name),
            Expression::Cast { child, to, mode, .. } => cast(self.resolve(child)?, to, *mode, self.session),
            Expression::Alias { child, .. } => self.resolve(child),
            Expression::Extract { child, extraction } => {
                extract(self.resolve(child)?, self.resolve(extraction)?, self.session)
            }
            Expression::Window { function, partition_by, order_by, frame } => {
                let Expression::Function { name, arguments, distinct, ignore_nulls, .. } = &**function else {
                    return Err(Condition::unsupported("this window"));
                };
                if frame.is_some() {
                    return Err(Condition::unsupported("a frame in a case"));
                }
                let arguments =
                    arguments.iter().map(|value| self.resolve(value)).collect::<Result<_, _>>()?;
                let partition_by = partition_by.iter().map(|value| Ok(self.resolve(value)?.expr));
                let partition_by = partition_by.collect::<Result<_, Condition>>()?;
                let sort = |order: Order| {
                    datafusion::logical_expr::expr::Sort::new(
                        order.value.expr,
                        !order.descending,
                        order.nulls_first,
                    )
                };
                let order_by = order_by.iter().map(|order| Ok(sort(self.order(order)?))).collect::<Result<
                    _,
                    Condition,
                >>(
                )?;
                let over = Over { partition_by, order_by, ..Over::default() };
                window(name, arguments, *distinct, None, *ignore_nulls, over, self.session)
            }
            Expression::Function {
                name, arguments, distinct, filter, ignore_nulls, within_group, ..
            } => {
                if arguments.iter().any(|argument| matches!(argument, Expression::Lambda { .. })) {
                    return self.with_lambdas(name, arguments);
                }
                let values = arguments.iter().filter(|argument| !matches!(argument, Expression::Star { .. }));
                let values = values.map(|value| self.resolve(value)).collect::<Result<_, _>>()?;
                if kind(name) != Some(Kind::Aggregate) {
                    return scalar(name, values, self.session);
                }
                let filter = filter.as_ref().map(|filter| self.resolve(filter)).transpose()?;
                let order = within_group.iter().map(|order| self.order(order)).collect::<Result<_, _>>()?;
                aggregate(name, values, *distinct, filter, order, *ignore_nulls, self.session)
            }
            other => Err(Condition::unsupported(format!("{other:?}"))),
        }
    }

    fn with_lambdas(&mut self, name: &str, arguments: &[Expression]) -> Resolved {
        let mut known = Vec::new();
        for (at, argument) in arguments.iter().enumerate() {
            let Expression::Lambda { parameters, body } = argument else {
                known.push(Argument::Value(self.resolve(argument)?));
                continue;
            };
            let types = lambda_parameters(name, &known, at, parameters.len())?;
            for (parameter, (data_type, nullable)) in parameters.iter().zip(types) {
                self.variables.push((parameter.clone(), lambda_variable(parameter, &data_type, nullable)));
            }
            let body = self.resolve(body)?;
            self.variables.truncate(self.variables.len() - parameters.len());
            known.push(Argument::Lambda { parameters: parameters.clone(), body });
        }
        higher_order(name, known, self.session)
    }
}
