//! Expressions.

use super::{Reader, decode, invalid, literal, missing, tree_type};
use crate::protocol as wire;
use crate::protocol::expression::ExprType;
use crate::protocol::expression::window::WindowFrame;
use crate::protocol::expression::window::window_frame::FrameType;
use crate::protocol::expression::window::window_frame::frame_boundary::Boundary;
use firesteel_spark_sql::{parse_expression_with, parse_name};
use firesteel_spark_tree::{
    CastMode, Condition, Expression, Frame, FrameBound, FrameUnit, Relation, SortOrder, SubqueryKind,
    TableArgument,
};
use prost::bytes::Bytes;

impl Reader<'_> {
    pub(super) fn expressions(&mut self, all: &[Bytes]) -> Result<Vec<Expression>, Condition> {
        all.iter().map(|bytes| self.expression(bytes)).collect()
    }

    pub(super) fn expression(&mut self, bytes: &Bytes) -> Result<Expression, Condition> {
        let message: wire::Expression = decode(bytes, "Expression")?;
        let built_at = self.origin(message.common.as_ref().and_then(|common| common.origin.as_ref()));
        let kind = message.expr_type.ok_or_else(|| missing("Expression.expr_type"))?;

        let mut expression = self.deeper(|reader| reader.kind(kind))?;
        if let Expression::Function { origin, .. } | Expression::Cast { origin, .. } = &mut expression {
            *origin = built_at;
        }
        Ok(expression)
    }

    fn kind(&mut self, kind: ExprType) -> Result<Expression, Condition> {
        Ok(match kind {
            ExprType::Literal(value) => Expression::Literal(literal::tree_literal(&value)?),
            ExprType::UnresolvedAttribute(column) => Expression::Column {
                parts: column_name(&column.unparsed_identifier)?,
                plan_id: column.plan_id,
            },
            ExprType::UnresolvedFunction(function) if function.function_name == "aggregate_metrics" => {
                firesteel_spark_ml::aggregate_metrics(self.expressions(&function.arguments)?)?
            }
            ExprType::UnresolvedFunction(function) => {
                let mut call =
                    Expression::call(function.function_name, self.expressions(&function.arguments)?);
                if let Expression::Function { distinct, .. } = &mut call {
                    *distinct = function.is_distinct;
                }
                call
            }
            ExprType::CallFunction(function) => {
                let name = parse_name(&function.function_name)?.join(".");
                Expression::call(name, self.expressions(&function.arguments)?)
            }
            ExprType::ExpressionString(text) => {
                parse_expression_with(&text.expression, &self.conf.clone().into())?
            }
            ExprType::UnresolvedStar(star) => Expression::Star {
                target: match star.unparsed_target.as_deref() {
                    None => Vec::new(),
                    Some(target) => column_name(
                        target
                            .strip_suffix(".*")
                            .ok_or_else(|| invalid(format!("{target} has to end in .*")))?,
                    )?,
                },
                except: Vec::new(),
                plan_id: star.plan_id,
            },
            ExprType::UnresolvedRegex(regex) => {
                // Without backticks it is a name like any other.
                match regex.col_name.strip_prefix('`').and_then(|rest| rest.strip_suffix('`')) {
                    Some(pattern) => {
                        Expression::Regex { pattern: pattern.to_owned(), plan_id: regex.plan_id }
                    }
                    None => {
                        Expression::Column { parts: column_name(&regex.col_name)?, plan_id: regex.plan_id }
                    }
                }
            }
            ExprType::Alias(alias) => self.alias(alias)?,
            ExprType::Cast(cast) => self.cast(&cast)?,
            ExprType::SortOrder(order) => Expression::Order(Box::new(self.order(&order)?)),
            ExprType::LambdaFunction(lambda) => Expression::Lambda {
                parameters: lambda.arguments.into_iter().map(variable).collect::<Result<_, _>>()?,
                body: Box::new(self.expression(&lambda.function)?),
            },
            ExprType::UnresolvedNamedLambdaVariable(name) => Expression::LambdaVariable(variable(name)?),
            ExprType::Window(window) => Expression::Window {
                function: Box::new(self.expression(&window.window_function)?),
                partition_by: self.expressions(&window.partition_spec)?,
                order_by: self.orders(&window.order_spec)?,
                frame: window.frame_spec.as_ref().map(|frame| self.frame(frame)).transpose()?,
            },
            ExprType::UnresolvedExtractValue(extract) => Expression::Extract {
                child: Box::new(self.expression(&extract.child)?),
                extraction: Box::new(self.expression(&extract.extraction)?),
            },
            ExprType::UpdateFields(update) => Expression::UpdateField {
                child: Box::new(self.expression(&update.struct_expression)?),
                field: update.field_name,
                value: match update.value_expression.is_empty() {
                    true => None,
                    false => Some(Box::new(self.expression(&update.value_expression)?)),
                },
            },
            ExprType::NamedArgumentExpression(argument) => Expression::NamedArgument {
                name: argument.key,
                value: Box::new(self.expression(&argument.value)?),
            },
            ExprType::SubqueryExpression(subquery) => self.subquery(&subquery)?,
            ExprType::CommonInlineUserDefinedFunction(call) => self.python_call(&call)?,
            ExprType::MergeAction(_) => return Err(Condition::unsupported("MERGE")),
            ExprType::TypedAggregateExpression(typed) => super::jvm::typed_aggregate(&typed)?,
            ExprType::DirectShufflePartitionId(id) => {
                Expression::call("direct_shuffle_partition_id", vec![self.expression(&id.child)?])
            }
        })
    }

    pub(super) fn alias(&mut self, alias: wire::expression::Alias) -> Result<Expression, Condition> {
        if alias.name.is_empty() {
            return Err(missing("Expression.Alias.name"));
        }
        Ok(Expression::Alias {
            child: Box::new(self.expression(&alias.expr)?),
            names: alias.name,
            metadata: alias.metadata,
        })
    }

    fn cast(&mut self, cast: &wire::expression::Cast) -> Result<Expression, Condition> {
        use wire::expression::cast::{CastToType, EvalMode};
        let to = match cast.cast_to_type.as_ref().ok_or_else(|| missing("Expression.Cast.cast_to_type"))? {
            CastToType::Type(data_type) => tree_type(data_type)?,
            CastToType::TypeStr(text) => firesteel_spark_tree::DataType::from_ddl_with(text, &self.conf)?,
        };
        let mode = match cast.eval_mode() {
            EvalMode::Unspecified => CastMode::Session,
            EvalMode::Legacy => CastMode::Legacy,
            EvalMode::Ansi => CastMode::Ansi,
            EvalMode::Try => CastMode::Try,
        };
        Ok(Expression::cast(self.expression(&cast.expr)?, to, mode))
    }

    pub(super) fn orders(
        &mut self,
        all: &[wire::expression::SortOrder],
    ) -> Result<Vec<SortOrder>, Condition> {
        all.iter().map(|order| self.order(order)).collect()
    }

    fn order(&mut self, order: &wire::expression::SortOrder) -> Result<SortOrder, Condition> {
        use wire::expression::sort_order::{NullOrdering, SortDirection};
        Ok(SortOrder {
            child: self.expression(&order.child)?,
            descending: order.direction() == SortDirection::Descending,
            nulls_first: match order.null_ordering() {
                NullOrdering::SortNullsUnspecified => None,
                NullOrdering::SortNullsFirst => Some(true),
                NullOrdering::SortNullsLast => Some(false),
            },
        })
    }

    fn frame(&mut self, frame: &WindowFrame) -> Result<Frame, Condition> {
        let unit = match frame.frame_type() {
            FrameType::Row => FrameUnit::Rows,
            FrameType::Range => FrameUnit::Range,
            FrameType::Undefined => return Err(missing("Expression.Window.WindowFrame.frame_type")),
        };
        let mut bound = |boundary: Option<&Boundary>| match boundary {
            Some(Boundary::CurrentRow(_)) => Ok(FrameBound::CurrentRow),
            Some(Boundary::Unbounded(_)) => Ok(FrameBound::Unbounded),
            Some(Boundary::Value(offset)) => Ok(FrameBound::Offset(Box::new(self.expression(offset)?))),
            None => Err(missing("Expression.Window.WindowFrame.FrameBoundary.boundary")),
        };
        Ok(Frame {
            unit,
            lower: bound(frame.lower.as_ref().and_then(|bound| bound.boundary.as_ref()))?,
            upper: bound(frame.upper.as_ref().and_then(|bound| bound.boundary.as_ref()))?,
        })
    }

    fn subquery(&mut self, subquery: &wire::SubqueryExpression) -> Result<Expression, Condition> {
        use wire::subquery_expression::SubqueryType;
        let found = self.references.iter().rev().find(|(id, _)| *id == subquery.plan_id);
        let bytes = found.map(|(_, bytes)| bytes.clone()).ok_or_else(|| {
            Condition::new(
                "CONNECT_INVALID_PLAN.INVALID_WITH_RELATION_REFERENCE",
                "56K00",
                format!("the plan has no relation {} for a subquery", subquery.plan_id),
            )
        })?;
        let relation = self.relation(&bytes)?;
        let kind = match subquery.subquery_type() {
            SubqueryType::Scalar => SubqueryKind::Scalar,
            SubqueryType::Exists => SubqueryKind::Exists,
            SubqueryType::In => SubqueryKind::In(self.expressions(&subquery.in_subquery_values)?),
            SubqueryType::TableArg => {
                let how = subquery.table_arg_options.clone().unwrap_or_default();
                SubqueryKind::Table(TableArgument {
                    is_one_partition: how.with_single_partition == Some(true),
                    partition_by: self.expressions(&how.partition_spec)?,
                    order_by: self.orders(&how.order_spec)?,
                })
            }
            SubqueryType::Unknown => return Err(missing("SubqueryExpression.subquery_type")),
        };
        Ok(Expression::Subquery { relation: Box::new(relation), kind })
    }

    /// An optional expression: without bytes there is none.
    pub(super) fn perhaps(&mut self, bytes: &Bytes) -> Result<Option<Expression>, Condition> {
        match bytes.is_empty() {
            true => Ok(None),
            false => self.expression(bytes).map(Some),
        }
    }

    pub(super) fn input(&mut self, bytes: &Bytes) -> Result<Box<Relation>, Condition> {
        self.relation(bytes).map(Box::new)
    }
}

fn variable(name: wire::expression::UnresolvedNamedLambdaVariable) -> Result<String, Condition> {
    match name.name_parts.is_empty() {
        true => Err(missing("Expression.UnresolvedNamedLambdaVariable.name_parts")),
        false => Ok(name.name_parts.join(".")),
    }
}

/// The parts of what `col(…)` is given. Unlike in SQL, any letters may stand between the dots: `sum(amount)`, `first name`.
pub(super) fn column_name(text: &str) -> Result<Vec<String>, Condition> {
    let wrong = || {
        let message = format!(
            "{text} is no name of a column: a part with a dot stands in backticks, and a backtick in it is doubled"
        );
        Condition::new("INVALID_ATTRIBUTE_NAME_SYNTAX", "42601", message).with("name", text)
    };
    let (mut parts, mut part, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '`' if is_quoted && letters.next_if_eq(&'`').is_some() => part.push('`'),
            '`' if is_quoted && letters.peek().is_none_or(|next| *next == '.') => is_quoted = false,
            '`' if !is_quoted && part.is_empty() => is_quoted = true,
            '`' => return Err(wrong()),
            '.' if !is_quoted => parts.push(std::mem::take(&mut part)),
            letter => part.push(letter),
        }
    }
    parts.push(part);
    if is_quoted { Err(wrong()) } else { Ok(parts) }
}
