//! Calls of functions, and those that are written with words between their arguments.

use firesteel_spark_tree::tokens::Kind;
use firesteel_spark_tree::{
    CastMode, Condition, Expression, Literal, Node, Options, SubqueryKind, TableArgument,
};

use crate::parser::Parser;
use crate::primary::text;

type Result<T> = std::result::Result<T, Condition>;

/// Their first argument may be a unit: `DATEADD(DAY, 1, d)`.
const WITH_UNITS: [(&str, &str); 7] = [
    ("TIMESTAMPADD", "timestampadd"),
    ("DATEADD", "timestampadd"),
    ("DATE_ADD", "timestampadd"),
    ("TIMESTAMPDIFF", "timestampdiff"),
    ("DATEDIFF", "timestampdiff"),
    ("DATE_DIFF", "timestampdiff"),
    ("TIMEDIFF", "timestampdiff"),
];
const UNITS: [&str; 11] = [
    "YEAR",
    "QUARTER",
    "MONTH",
    "WEEK",
    "DAY",
    "DAYOFYEAR",
    "HOUR",
    "MINUTE",
    "SECOND",
    "MILLISECOND",
    "MICROSECOND",
];

impl Parser<'_> {
    /// Calls with a grammar of their own; none if it is written as any other.
    pub fn special_call(&mut self, word: &str) -> Result<Option<Expression>> {
        let read = match word {
            "CAST" | "TRY_CAST" => self.cast(word)?,
            "EXISTS" if self.sees_query_at(2) => {
                self.advance();
                let relation = Box::new(self.in_brackets(|p| p.nested(Self::query))?);
                Expression::Subquery { relation, kind: SubqueryKind::Exists }
            }
            "EXTRACT" if self.ahead(2).kind == Kind::Word && self.sees_at(3, "FROM") => {
                self.advance();
                self.expect("(")?;
                let part = self.name()?;
                self.expect("FROM")?;
                self.close_call("extract", vec![text(part)], |p| Ok(vec![p.value(0)?]))?
            }
            "TRIM" => return self.trim(),
            "SUBSTRING" | "SUBSTR" | "POSITION" | "OVERLAY" => self.worded(word)?,
            _ => return Ok(None),
        };
        Ok(Some(read))
    }

    /// The rest of the arguments and the closing bracket.
    fn close_call(
        &mut self,
        name: &str,
        mut arguments: Vec<Expression>,
        rest: impl FnOnce(&mut Self) -> Result<Vec<Expression>>,
    ) -> Result<Expression> {
        arguments.extend(rest(self)?);
        self.expect(")")?;
        Ok(Expression::call(name, arguments))
    }

    fn cast(&mut self, word: &str) -> Result<Expression> {
        let name = self.name()?;
        self.expect("(")?;
        let child = self.expression()?;
        if self.take("AS") {
            let to = self.data_type()?.without_lengths();
            self.expect(")")?;
            let mode = if word == "CAST" { CastMode::Session } else { CastMode::Try };
            return Ok(Expression::cast(child, to, mode));
        }
        self.rest_of_call(name, child)
    }

    /// A call whose first argument is read already.
    fn rest_of_call(&mut self, name: String, first: Expression) -> Result<Expression> {
        let mut arguments = vec![first];
        if self.take(",") {
            arguments.extend(self.items(Self::argument)?);
        }
        self.expect(")")?;
        self.behind_call(Expression::call(name, arguments))
    }

    /// `TRIM(BOTH 'x' FROM a)`, whose function has the characters before the text.
    fn trim(&mut self) -> Result<Option<Expression>> {
        let side = [("BOTH", "trim"), ("LEADING", "ltrim"), ("TRAILING", "rtrim")]
            .into_iter()
            .find(|(word, _)| self.sees_at(2, word) && !self.ends_at(3));
        let written = self.name()?;
        self.expect("(")?;
        if self.sees(")") {
            return self.rest_of_nothing(written).map(Some);
        }
        if side.is_some() {
            self.advance();
        }
        let name = side.map_or("trim", |(_, name)| name);
        let mut arguments = Vec::new();
        if !(side.is_some() && self.sees("FROM")) {
            arguments.push(self.expression()?);
        }
        if side.is_none() && !self.sees("FROM") {
            return match arguments.pop() {
                Some(first) => self.rest_of_call(written, first).map(Some),
                None => Err(self.unexpected()),
            };
        }
        self.expect("FROM")?;
        self.close_call(name, arguments, |p| Ok(vec![p.expression()?])).map(Some)
    }

    fn rest_of_nothing(&mut self, name: String) -> Result<Expression> {
        self.expect(")")?;
        self.behind_call(Expression::call(name, Vec::new()))
    }

    /// `SUBSTRING(a FROM 1 FOR 2)`, `POSITION('a' IN b)`, `OVERLAY(a PLACING 'x' FROM 1)`; or with commas.
    fn worded(&mut self, word: &str) -> Result<Expression> {
        let written = self.name()?;
        self.expect("(")?;
        if self.sees(")") {
            return self.rest_of_nothing(written);
        }
        let integer = |value| Expression::Literal(Literal::Integer(value));
        let first = if self.ahead(0).kind == Kind::Word && self.sees_at(1, "=>") {
            self.argument()?
        } else {
            self.value(0)?
        };
        match word {
            "POSITION" if self.take("IN") => {
                self.close_call("locate", vec![first], |p| Ok(vec![p.value(0)?, integer(1)]))
            }
            "SUBSTRING" | "SUBSTR" if self.take("FROM") => self.close_call("substring", vec![first], |p| {
                let from = p.value(0)?;
                Ok(vec![from, if p.take("FOR") { p.value(0)? } else { integer(i32::MAX) }])
            }),
            "OVERLAY" if self.take("PLACING") => self.close_call("overlay", vec![first], |p| {
                let with = p.value(0)?;
                p.expect("FROM")?;
                let from = p.value(0)?;
                Ok(vec![with, from, if p.take("FOR") { p.value(0)? } else { integer(-1) }])
            }),
            _ => self.rest_of_call(written, first),
        }
    }

    /// A [`Self::call`] of a scalar, aggregate, window or generator function, for [`crate::called_functions`].
    pub fn noted_call(&mut self, name: String) -> Result<Expression> {
        let offset = self.token().start;
        let call = self.call(name)?;

        let function = match &call {
            Expression::Window { function, .. } => function,
            other => other,
        };
        if let Expression::Function { name, .. } = function {
            self.calls.insert(offset, name.clone());
        }
        Ok(call)
    }

    /// `(…)` behind a function's name, and all that may follow.
    pub fn call(&mut self, name: String) -> Result<Expression> {
        self.expect("(")?;
        let distinct = self.sees("DISTINCT") && !self.ends_at(1);
        if distinct || (self.sees("ALL") && !self.ends_at(1) && !self.sees_at(1, "(")) {
            self.advance();
        }
        let aliases = name.eq_ignore_ascii_case("struct");
        let arguments = match self.sees(")") {
            true => Vec::new(),
            false => self.items(|p| if aliases { p.named_expression() } else { p.argument() })?,
        };
        let ignores = ["FIRST", "LAST", "ANY_VALUE"].iter().any(|known| name.eq_ignore_ascii_case(known));
        let ignore_nulls = (ignores && self.take_all(&["IGNORE", "NULLS"])).then_some(true);
        self.expect(")")?;
        let (name, arguments) = as_known(name, arguments, distinct);
        self.behind_call(Expression::Function {
            name,
            arguments,
            distinct,
            filter: None,
            ignore_nulls,
            within_group: Vec::new(),
            origin: firesteel_spark_tree::Origin::UNKNOWN,
        })
    }

    /// `a`, `name => a`
    pub fn argument(&mut self) -> Result<Expression> {
        if matches!(self.token().kind, Kind::Word | Kind::Quoted) && self.sees_at(1, "=>") {
            let name = self.name()?;
            self.expect("=>")?;
            return Ok(Expression::NamedArgument { name, value: Box::new(self.table_or_expression()?) });
        }
        self.table_or_expression()
    }

    /// `TABLE(t) PARTITION BY (a, b) ORDER BY c`, `TABLE(SELECT …) WITH SINGLE PARTITION`
    fn table_or_expression(&mut self) -> Result<Expression> {
        if !self.sees_all(&["TABLE", "("]) {
            return self.expression();
        }
        let is_query = self.sees_query_at(2);
        self.advance();
        let relation = Box::new(self.in_brackets(|p| match is_query {
            true => p.nested(Self::query),
            false => Ok(Node::Table { name: p.qualified_name()?, options: Options::new() }.into()),
        })?);
        let mut how = TableArgument {
            is_one_partition: self.take_all(&["WITH", "SINGLE", "PARTITION"]),
            ..TableArgument::default()
        };
        if self.take_all(&["PARTITION", "BY"]) || self.take_all(&["DISTRIBUTE", "BY"]) {
            how.partition_by = self.one_or_bracketed(Self::expression)?;
        }
        if self.take_all(&["ORDER", "BY"]) || self.take_all(&["SORT", "BY"]) {
            how.order_by = self.one_or_bracketed(Self::sort_order)?;
        }
        Ok(Expression::Subquery { relation, kind: SubqueryKind::Table(how) })
    }

    /// A comma outside of brackets begins the next argument.
    fn one_or_bracketed<T>(&mut self, item: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        if self.sees("(") { self.in_brackets(|p| p.items(item)) } else { Ok(vec![item(self)?]) }
    }

    /// `WITHIN GROUP (…) FILTER (WHERE …) IGNORE NULLS OVER (…)`
    fn behind_call(&mut self, mut call: Expression) -> Result<Expression> {
        if let Expression::Function { filter, ignore_nulls, within_group, .. } = &mut call {
            if self.take_all(&["WITHIN", "GROUP"]) {
                *within_group = self.in_brackets(|p| {
                    p.expect_all(&["ORDER", "BY"])?;
                    p.items(Self::sort_order)
                })?;
            }
            if self.sees_all(&["FILTER", "(", "WHERE"]) {
                self.advance();
                *filter = Some(Box::new(self.in_brackets(|p| {
                    p.expect("WHERE")?;
                    p.expression()
                })?));
            }
            for (word, ignored) in [("IGNORE", true), ("RESPECT", false)] {
                if self.take_all(&[word, "NULLS"]) {
                    *ignore_nulls = Some(ignored);
                }
            }
        }
        if self.sees("OVER")
            && (self.sees_at(1, "(") || matches!(self.ahead(1).kind, Kind::Word | Kind::Quoted))
        {
            self.advance();
            return self.over(call);
        }
        Ok(call)
    }
}

/// Some calls mean another than they are written as.
fn as_known(name: String, mut arguments: Vec<Expression>, distinct: bool) -> (String, Vec<Expression>) {
    let all = matches!(&arguments[..], [Expression::Star { target, except, .. }] if target.is_empty() && except.is_empty());
    if all && !distinct && name.eq_ignore_ascii_case("count") {
        return (name, vec![Expression::Literal(Literal::Integer(1))]);
    }
    let with_unit = WITH_UNITS.into_iter().find(|(known, _)| name.eq_ignore_ascii_case(known));
    if let (Some((_, meant)), [Expression::Column { parts, .. }, _, _]) = (with_unit, &arguments[..])
        && let [unit] = &parts[..]
        && UNITS.iter().any(|known| unit.eq_ignore_ascii_case(known))
    {
        arguments[0] = text(unit.clone());
        return (meant.to_owned(), arguments);
    }
    (name, arguments)
}
