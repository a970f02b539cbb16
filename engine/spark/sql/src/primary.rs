//! What operators stand between: names, constants, brackets, calls, and what hangs behind them.

use firesteel_spark_tree::tokens::Kind;
use firesteel_spark_tree::{CastMode, Condition, Expression, Literal, SubqueryKind};

use crate::expression::ROW;
use crate::parser::Parser;

type Result<T> = std::result::Result<T, Condition>;

/// Words that follow a column more often than they name one.
const AFTER_COLUMN: &[&str] = &[
    "AND", "AS", "ASC", "BETWEEN", "DESC", "ELSE", "END", "FROM", "GROUP", "HAVING", "IN", "IS", "LIKE",
    "LIMIT", "NOT", "OR", "ORDER", "THEN",
];

impl Parser<'_> {
    pub fn primary(&mut self) -> Result<Expression> {
        let mut read = self.bare()?;
        for links in 0.. {
            self.linked(links)?;
            if self.take("[") {
                let extraction = Box::new(self.nested(|p| p.value(0))?);
                self.expect("]")?;
                read = Expression::Extract { child: Box::new(read), extraction };
            } else if self.sees(".") {
                self.advance();
                let name = self.name()?;
                read = field(read, name);
            } else if self.take("::") {
                read = Expression::cast(read, self.data_type()?.without_lengths(), CastMode::Session);
            } else if self.sees("COLLATE") && !self.ends_at(1) {
                self.advance();
                let collation = self.qualified_name()?.join(".");
                read = Expression::call("collate", vec![read, text(collation)]);
            } else if self.sees(":") && self.ahead(1).kind == Kind::Word {
                self.advance();
                let mut path = format!("$.{}", self.name()?);
                while self.sees_any(&[".", "["]) {
                    if self.take(".") {
                        path += &format!("['{}']", self.name()?);
                        continue;
                    }
                    self.advance();
                    path += &if self.sees_string() {
                        format!("['{}']", self.string()?)
                    } else {
                        format!("[{}]", self.integer::<u32>()?)
                    };
                    self.expect("]")?;
                }
                read = Expression::call("variant_get", vec![read, text(path)]);
            } else {
                break;
            }
        }
        Ok(read)
    }

    /// `` `a.*` `` or `` t.`a.*` ``, where the session takes such names for patterns.
    fn column_pattern(&mut self) -> Result<Option<Expression>> {
        let is_qualified = matches!(self.token().kind, Kind::Word | Kind::Quoted) && self.sees_at(1, ".");
        let at = if is_qualified { 2 } else { 0 };
        let last = self.ahead(at);
        let is_pattern = last.kind == Kind::Quoted
            && self.conf().flag("spark.sql.parser.quotedRegexColumnNames", false)
            && self.text_of(last).contains(|c: char| !c.is_alphanumeric() && !"_`".contains(c))
            && !self.sees_any_at(at + 1, &[".", "("]);
        if !is_pattern {
            return Ok(None);
        }
        let table = is_qualified.then(|| self.name()).transpose()?;
        self.take(".");
        let pattern = Expression::Regex { pattern: self.name()?, plan_id: None };
        Ok(Some(match table {
            Some(table) => Expression::Extract {
                child: Box::new(Expression::column(table)),
                extraction: Box::new(pattern),
            },
            None => pattern,
        }))
    }

    fn bare(&mut self) -> Result<Expression> {
        if let Some(pattern) = self.column_pattern()? {
            return Ok(pattern);
        }
        let token = self.token();
        match token.kind {
            Kind::Text | Kind::DoubleText => Ok(text(self.string()?)),
            Kind::Integer | Kind::Number => self.number(false),
            Kind::Quoted => self.reference(),
            Kind::Word => self.word(),
            Kind::Symbol => match self.text_of(token) {
                "-" => {
                    self.advance();
                    self.number(true)
                }
                "(" => self.brackets(),
                "*" => {
                    self.advance();
                    self.star(Vec::new())
                }
                ":" | "?" => self.parameter(),
                _ => Err(self.unexpected()),
            },
            Kind::HintStart | Kind::HintEnd | Kind::End => Err(self.unexpected()),
        }
    }

    /// `(SELECT …)`, `(a, b)`, `(x, i) -> …` or what is in the brackets.
    fn brackets(&mut self) -> Result<Expression> {
        if self.sees_query_in_brackets() {
            let relation = Box::new(self.in_brackets(|p| p.nested(Self::query))?);
            return Ok(Expression::Subquery { relation, kind: SubqueryKind::Scalar });
        }
        let closes = self.closes_at(0);
        if closes > 3 && self.sees_at(closes + 1, "->") {
            let parameters = self.in_brackets(|p| p.items(|p| p.name()))?;
            return self.lambda(parameters);
        }
        let mut items = self.in_brackets(|p| p.items(Self::named_expression))?;
        match items.pop() {
            Some(Expression::Alias { .. }) if items.is_empty() => Err(self.unexpected()),
            Some(one) if items.is_empty() => Ok(one),
            last => {
                items.extend(last);
                Ok(row(items))
            }
        }
    }

    fn lambda(&mut self, parameters: Vec<String>) -> Result<Expression> {
        self.expect("->")?;
        let outside = self.lambdas.len();
        self.lambdas.extend(parameters.iter().cloned());
        let body = self.expression();
        self.lambdas.truncate(outside);
        Ok(Expression::Lambda { parameters, body: Box::new(body?) })
    }

    fn star(&mut self, target: Vec<String>) -> Result<Expression> {
        let except = match self.sees_all(&["EXCEPT", "("]) && !self.sees_query_at(2) {
            true => {
                self.advance();
                self.in_brackets(|p| p.items(Self::qualified_name))?
            }
            false => Vec::new(),
        };
        Ok(Expression::Star { target, except, plan_id: None })
    }

    /// A keyword that begins something here, else a name: Spark reserves none of them.
    fn word(&mut self) -> Result<Expression> {
        let word = self.text_of(self.token()).to_ascii_uppercase();
        if self.sees_at(1, "->") {
            let parameter = self.name()?;
            return self.lambda(vec![parameter]);
        }
        if word != "CASE" && matches!(self.ahead(1).kind, Kind::Text | Kind::DoubleText) {
            return self.typed_literal(&word);
        }
        if self.sees_at(1, "(")
            && let Some(read) = self.special_call(&word)?
        {
            return Ok(read);
        }
        let constant = match word.as_str() {
            "NULL" => Literal::Null(firesteel_spark_tree::DataType::Null),
            "TRUE" => Literal::Boolean(true),
            "FALSE" => Literal::Boolean(false),
            "INTERVAL" if self.sees_interval() => return self.interval(),
            "CASE" if self.sees_case() => {
                return self.nested(Self::case);
            }
            _ => return self.reference(),
        };
        self.advance();
        Ok(Expression::Literal(constant))
    }

    /// A column may be called `case`, too.
    fn sees_case(&self) -> bool {
        self.is_sure_case_at(0) || self.may_be_case_at(0) && self.has_own_end()
    }

    fn is_sure_case_at(&self, at: usize) -> bool {
        match self.ahead(at + 1).kind {
            Kind::Symbol => self.sees_any_at(at + 1, &["(", "?", "~", "!"]),
            _ => !self.ends_at(at + 1) && !self.sees_any_at(at + 1, AFTER_COLUMN),
        }
    }

    /// Whether a `WHEN` comes before the expression ends, and belongs to no `CASE` inside it.
    fn may_be_case_at(&self, start: usize) -> bool {
        let mut at = start + 1;

        if self.ahead(at).kind == Kind::Symbol && !self.sees_any_at(at, &["-", "+", ":"]) {
            return false;
        }

        let mut depth = 0;
        while self.ahead(at).kind != Kind::End {
            if depth == 0 && (self.ends_at(at) || self.sees_keyword_at(at, &["WHEN", "THEN", "END"])) {
                break;
            }
            let opens_case = self.sees_keyword_at(at, &["CASE"]) && self.is_sure_case_at(at);
            depth += i32::from(opens_case || self.sees_any_at(at, &["(", "["]));
            depth -= i32::from(self.sees_keyword_at(at, &[")", "]", "END"]));
            at += 1;
        }
        self.sees_at(at, "WHEN")
    }

    /// Not the name of a field, a parameter or an alias, nor an `end` where an operand is due.
    fn sees_keyword_at(&self, at: usize, words: &[&str]) -> bool {
        let is_operand = match self.ahead(at - 1).kind {
            Kind::Symbol => !self.sees_any_at(at - 1, &[")", "]", "?"]),
            _ => at == 1 || self.sees_any_at(at - 1, &["AND", "ELSE", "NOT", "OR", "THEN", "WHEN"]),
        };
        let is_name = self.ahead(at).kind == Kind::Word && self.sees_any_at(at - 1, &[".", ":", "AS"])
            || is_operand && self.sees_at(at, "END");
        !is_name && self.sees_any_at(at, words)
    }

    /// In `THEN case - 1 WHEN`, only the number of `END`s tells a column from a nested `CASE`.
    fn has_own_end(&self) -> bool {
        let mut lacking = self.open_cases + 1;
        let mut at = 1;
        while lacking > 0 && self.ahead(at).kind != Kind::End && !self.sees_at(at, ";") {
            lacking += usize::from(self.sees_keyword_at(at, &["CASE"]) && self.is_sure_case_at(at));
            // With no `CASE` around, an `END` too many cannot be another's.
            let is_end =
                self.sees_keyword_at(at, &["END"]) || self.open_cases == 0 && self.sees_at(at, "END");
            lacking -= usize::from(is_end);
            at += 1;
        }
        lacking == 0
    }

    fn case(&mut self) -> Result<Expression> {
        self.open_cases += 1;
        let read = self.case_branches();
        self.open_cases -= 1;
        read
    }

    fn case_branches(&mut self) -> Result<Expression> {
        self.expect("CASE")?;
        self.open_subjects += 1;
        let subject = (!self.sees("WHEN")).then(|| self.expression()).transpose();
        self.open_subjects -= 1;

        // Each branch repeats the subject. In the subject of others that would multiply the expression, and `decode` does not.
        let mut subject = subject?;
        let decoded = subject.take_if(|_| self.open_subjects > 1);
        let mut arguments = Vec::new();
        while self.take("WHEN") {
            let condition = self.expression()?;
            self.expect("THEN")?;
            arguments.push(match &subject {
                Some(subject) => Expression::call("==", vec![subject.clone(), condition]),
                None => condition,
            });
            arguments.push(self.expression()?);
        }
        if arguments.is_empty() {
            return Err(self.unexpected());
        }
        let otherwise = self.take("ELSE").then(|| self.expression()).transpose()?;
        self.expect("END")?;

        let Some(subject) = decoded else {
            arguments.extend(otherwise);
            return Ok(Expression::call("when", arguments));
        };
        // For `decode`, NULL is equal to NULL.
        let null = Expression::Literal(Literal::Null(firesteel_spark_tree::DataType::Null));
        let otherwise = otherwise.unwrap_or(null.clone());
        Ok(Expression::call(
            "decode",
            [vec![subject, null, otherwise.clone()], arguments, vec![otherwise]].concat(),
        ))
    }

    /// `a`, `a.b.c`, `t.*`, or a call `f(…)`, `db.f(…)`.
    fn reference(&mut self) -> Result<Expression> {
        let computed = self.sees_all(&["IDENTIFIER", "("]);
        let mut parts = if computed { self.computed_identifier()? } else { vec![self.name()?] };
        while self.sees(".") {
            if self.sees_at(1, "*") {
                self.advance();
                self.advance();
                return self.star(parts);
            }
            self.advance();
            parts.extend(self.name_parts()?);
        }
        if self.sees("(") {
            let is_builtin = |qualifiers: &[String]| {
                matches!(qualifiers.join(".").to_lowercase().as_str(), "builtin" | "system.builtin")
            };
            let last = parts.len() - 1;
            return self.noted_call(parts[if is_builtin(&parts[..last]) { last } else { 0 }..].join("."));
        }
        let parameter = parts
            .first()
            .and_then(|first| self.lambdas.iter().rev().find(|name| name.eq_ignore_ascii_case(first)));
        match parameter.cloned() {
            Some(name) => Ok(parts.into_iter().skip(1).fold(Expression::LambdaVariable(name), field)),
            None => Ok(Expression::Column { parts, plan_id: None }),
        }
    }
}

pub(crate) fn text(text: impl Into<String>) -> Expression {
    Expression::Literal(Literal::String(text.into()))
}

/// `child.name`
fn field(child: Expression, name: String) -> Expression {
    match child {
        Expression::Column { mut parts, plan_id } => {
            parts.push(name);
            Expression::Column { parts, plan_id }
        }
        child => Expression::Extract { child: Box::new(child), extraction: Box::new(text(name)) },
    }
}

/// `(a, b)`: a struct whose fields are called as its columns, or `col1`, `col2`.
fn row(items: Vec<Expression>) -> Expression {
    if items.iter().any(|item| matches!(item, Expression::Star { .. })) {
        return Expression::call("struct", items);
    }
    let mut arguments = Vec::with_capacity(items.len() * 2);
    for (i, item) in items.into_iter().enumerate() {
        let name = match &item {
            Expression::Column { parts, .. } => parts.last().cloned(),
            Expression::Alias { names, .. } => names.first().cloned(),
            Expression::LambdaVariable(name) => Some(name.clone()),
            Expression::Extract { extraction, .. } => match &**extraction {
                Expression::Literal(Literal::String(name)) => Some(name.clone()),
                _ => None,
            },
            _ => None,
        };
        arguments.push(text(name.unwrap_or_else(|| format!("col{}", i + 1))));
        arguments.push(match item {
            Expression::Alias { child, .. } => *child,
            item => item,
        });
    }
    Expression::call(ROW, arguments)
}
