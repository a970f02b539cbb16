//! `FROM`: tables, joins, subqueries, functions that give tables.

use firesteel_spark_tree::tokens::Kind;
use firesteel_spark_tree::{
    Condition, Expression, JoinCondition, JoinKind, Literal, Node, Options, Relation, Sampling,
};

use crate::parser::Parser;

type Result<T> = std::result::Result<T, Condition>;

/// What a subquery without a name is called in messages, and by nobody in queries.
const UNNAMED: &str = "__auto_generated_subquery_name";

/// Words that are no name of a table, unless in backticks.
const RESERVED: [&str; 17] = [
    "ANTI",
    "CROSS",
    "EXCEPT",
    "FULL",
    "INNER",
    "INTERSECT",
    "JOIN",
    "LATERAL",
    "LEFT",
    "NATURAL",
    "ON",
    "RIGHT",
    "SEMI",
    "SETMINUS",
    "MINUS",
    "UNION",
    "USING",
];

/// Joins by their words.
const JOINS: [(&[&str], JoinKind); 13] = [
    (&["JOIN"], JoinKind::Inner),
    (&["INNER", "JOIN"], JoinKind::Inner),
    (&["CROSS", "JOIN"], JoinKind::Cross),
    (&["LEFT", "JOIN"], JoinKind::Left),
    (&["LEFT", "OUTER", "JOIN"], JoinKind::Left),
    (&["RIGHT", "JOIN"], JoinKind::Right),
    (&["RIGHT", "OUTER", "JOIN"], JoinKind::Right),
    (&["FULL", "JOIN"], JoinKind::Full),
    (&["FULL", "OUTER", "JOIN"], JoinKind::Full),
    (&["LEFT", "SEMI", "JOIN"], JoinKind::LeftSemi),
    (&["SEMI", "JOIN"], JoinKind::LeftSemi),
    (&["LEFT", "ANTI", "JOIN"], JoinKind::LeftAnti),
    (&["ANTI", "JOIN"], JoinKind::LeftAnti),
];

impl Parser<'_> {
    pub fn sources(&mut self) -> Result<Relation> {
        self.expect("FROM")?;
        let mut read: Option<Relation> = None;
        loop {
            let lateral = !self.sees_at(1, "VIEW") && self.take("LATERAL");
            let right = self.relation_primary()?;
            // What is joined behind a comma sees all tables before it.
            let joined = match read {
                None => right,
                Some(left) => join(left, right, JoinKind::Inner, JoinCondition::None, lateral),
            };
            let joined = self.joined(joined)?;
            if !self.take(",") {
                return Ok(joined);
            }
            read = Some(joined);
        }
    }

    pub fn sees_join(&self) -> bool {
        self.sees("NATURAL") || self.join_words(0).is_some()
    }

    fn join_words(&self, from: usize) -> Option<(usize, JoinKind)> {
        let found = JOINS
            .iter()
            .find(|(words, _)| words.iter().enumerate().all(|(i, word)| self.sees_at(from + i, word)));
        found.map(|(words, kind)| (words.len(), *kind))
    }

    /// Joins, `PIVOT` and `UNPIVOT` behind a relation.
    pub fn joined(&mut self, input: Relation) -> Result<Relation> {
        let mut read = input;
        for links in 0.. {
            self.linked(links)?;
            let reshaped;
            (read, reshaped) = self.reshaped(read)?;
            if reshaped {
                continue;
            }
            let natural = self.sees("NATURAL");
            let Some((words, kind)) = self.join_words(usize::from(natural)) else {
                if !self.sees_any(&["NATURAL", "INNER", "CROSS", "LEFT", "RIGHT", "FULL", "SEMI", "ANTI"]) {
                    break;
                }
                // A join that is not finished: what follows its first word is wrong.
                self.advance();
                self.take("OUTER");
                return Err(self.unexpected_with("JOIN is missing"));
            };
            self.skip(usize::from(natural) + words);
            let lateral = self.take("LATERAL");
            let right = self.relation_primary()?;
            if self.sees("MATCH_CONDITION")
                || (self.sees_any(&["APPROX", "EXACT"]) && self.sees_at(1, "NEAREST"))
            {
                return Err(self
                    .unsupported("ASOF JOIN or NEAREST BY in SQL")
                    .instead("a lateral join with ORDER BY and LIMIT"));
            }
            let condition = if natural {
                JoinCondition::Natural
            } else if self.take("ON") {
                JoinCondition::On(self.expression()?)
            } else if self.take("USING") {
                JoinCondition::Using(self.name_list()?)
            } else {
                JoinCondition::None
            };
            read = join(read, right, kind, condition, lateral);
        }
        Ok(read)
    }

    pub fn relation_primary(&mut self) -> Result<Relation> {
        if self.sees("(") {
            if self.sees_lake_description_at(1)
                && let Some(description) = self.in_brackets(Self::lake_description)?
            {
                return self.aliased(description, Some(UNNAMED));
            }
            if self.sees_query_in_brackets() {
                let query = self.in_brackets(Self::query)?;
                let sampled = self.sampled(query)?;
                return self.aliased(sampled, Some(UNNAMED));
            }
            let inner = self.in_brackets(|p| {
                p.nested(|p| {
                    let first = p.relation_primary()?;
                    p.joined(first)
                })
            })?;
            let sampled = self.sampled(inner)?;
            return self.aliased(sampled, None);
        }
        if self.sees("VALUES") && self.sees_query_at(0) && !self.sees_clause_at_one() {
            return self.values();
        }
        if self.sees("STREAM")
            && matches!(self.ahead(1).kind, Kind::Word | Kind::Quoted)
            && !self.sees_clause_at_one()
        {
            return Err(self.unsupported("a table as a STREAM").instead("the table itself"));
        }
        if self.token().kind == Kind::Text {
            let file = self.file_literal()?;
            let name = name_of_file(&file).map(str::to_owned);
            let sampled = self.sampled(file)?;
            return self.aliased(sampled, name.as_deref());
        }
        let name = self.identifier()?;
        if self.sees("(") {
            let function = self.table_function(name.join("."))?;
            return self.aliased(function, None);
        }
        let mut options = self.time_travel()?.unwrap_or_default();
        if self.sees_all(&["WITH", "("]) {
            self.advance();
            options.extend(self.properties()?);
        }
        let table = Node::Table { name, options }.into();
        if !self.sees_all(&["TABLESAMPLE", "("]) {
            return self.aliased(table, None);
        }
        let sampled = self.sampled(table)?;
        self.aliased(sampled, None)
    }

    /// `'sales.csv' [WITH (sep ';')]`. Spark's grammar has no string here, so no query of Spark's changes.
    pub fn file_literal(&mut self) -> Result<Relation> {
        if !self.text_of(self.token()).contains(['.', '/']) {
            return Err(
                self.unexpected_with("a table's name stands in `backticks`, and a directory's path has a /")
            );
        }
        let paths = vec![self.string()?];
        let mut options = Options::new();
        if self.sees_all(&["WITH", "("]) {
            self.advance();
            options = self.properties()?;
        }
        options.insert(crate::FILE_LITERAL.to_owned(), String::new());
        Ok(Node::Read { format: None, schema: None, options, paths }.into())
    }

    /// Whether the word that comes next is a table, because a clause follows it: `FROM values WHERE …`.
    fn sees_clause_at_one(&self) -> bool {
        self.sees_any_at(
            1,
            &[
                "WHERE", "GROUP", "ORDER", "HAVING", "LIMIT", "JOIN", "LEFT", "RIGHT", "INNER", "FULL",
                "CROSS", "AS",
            ],
        )
    }

    fn table_function(&mut self, name: String) -> Result<Relation> {
        let Expression::Function { name, arguments, .. } = self.call(name)? else {
            return Err(self.unexpected());
        };
        if name.eq_ignore_ascii_case("unnest") && !arguments.is_empty() {
            return Ok(crate::unnest::unnest(arguments, self.take_all(&["WITH", "ORDINALITY"])));
        }
        if ["table_changes", "table_changes_by_path"].iter().any(|known| name.eq_ignore_ascii_case(known)) {
            return self.table_changes(&name, &arguments);
        }
        let integers: Option<Vec<i64>> = arguments.iter().map(integer).collect();
        let range = match integers.as_deref() {
            Some([end]) => Some((0, *end, 1, None)),
            Some([start, end]) => Some((*start, *end, 1, None)),
            Some([start, end, step]) => Some((*start, *end, *step, None)),
            Some([start, end, step, partitions]) => {
                Some((*start, *end, *step, u32::try_from(*partitions).ok()))
            }
            _ => None,
        };
        match range {
            Some((start, end, step, partitions)) if name.eq_ignore_ascii_case("range") => {
                Ok(Node::Range { start, end, step, partitions }.into())
            }
            _ => Ok(Node::TableFunction { name, arguments }.into()),
        }
    }

    /// `TABLESAMPLE (10 PERCENT) REPEATABLE (42)`
    pub fn sampled(&mut self, input: Relation) -> Result<Relation> {
        if !self.sees_all(&["TABLESAMPLE", "("]) {
            return Ok(input);
        }
        self.advance();
        let input = Box::new(input);
        self.expect("(")?;
        if self.take("BUCKET") {
            let taken: f64 = self.integer::<u32>()?.into();
            self.expect_all(&["OUT", "OF"])?;
            let all: f64 = self.integer::<u32>()?.max(1).into();
            if taken > all {
                return Err(self.fault(
                    "INVALID_TABLESAMPLE_FRACTION",
                    "22023",
                    "A sample cannot have more buckets than there are.",
                ));
            }
            self.expect(")")?;
            let seed = self.seed()?;
            return Ok(sample(input, taken / all, seed));
        }
        let amount = self.value(0)?;
        if self.take("ROWS") {
            self.expect(")")?;
            // The first rows are the same with any seed.
            self.seed()?;
            return Ok(Node::Limit { input, limit: amount }.into());
        }
        let percent = match &amount {
            Expression::Literal(Literal::Integer(percent)) => Some(f64::from(*percent)),
            Expression::Literal(Literal::Decimal { unscaled, scale, .. }) => {
                Some(*unscaled as f64 / 10f64.powi(i32::from(*scale)))
            }
            Expression::Literal(Literal::Double(percent)) => Some(*percent),
            _ => None,
        };
        if !self.sees("PERCENT") {
            return Err(self.unexpected_with("a sample is (10 PERCENT), (5 ROWS) or (BUCKET 1 OUT OF 4)"));
        }
        let percent = percent.filter(|percent| (0.0..=100.0).contains(percent)).ok_or_else(|| {
            let message = "A sample is between 0 and 100 percent.";
            self.fault("INVALID_TABLESAMPLE_FRACTION", "22023", message)
        })?;
        self.advance();
        self.expect(")")?;
        let seed = self.seed()?;
        Ok(sample(input, percent / 100.0, seed))
    }

    fn seed(&mut self) -> Result<Option<i64>> {
        if self.take("REPEATABLE") { self.in_brackets(|p| p.integer()).map(Some) } else { Ok(None) }
    }

    /// `[AS] name [(columns)]`
    pub fn aliased(&mut self, input: Relation, unnamed: Option<&str>) -> Result<Relation> {
        let with_word = self.sees("AS") && !self.ends_at(1);
        let at = usize::from(with_word);
        let token = self.ahead(at);
        let reserved = token.kind == Kind::Word && self.sees_any_at(at, &RESERVED);
        let named = matches!(token.kind, Kind::Word | Kind::Quoted)
            && !reserved
            && (with_word || !self.sees_relation_clause());
        if with_word && !named {
            self.advance();
            return Err(self.unexpected());
        }
        let (name, columns) = if named {
            self.skip(at);
            let name = self.name()?;
            (name, if self.sees("(") { self.name_list()? } else { Vec::new() })
        } else if let Some(name) = unnamed {
            (name.to_owned(), Vec::new())
        } else {
            return Ok(input);
        };
        Ok(Node::Alias { input: Box::new(input), name: vec![name], columns }.into())
    }

    /// Whether the word that comes next goes on with the query instead of naming the relation before.
    pub fn sees_relation_clause(&self) -> bool {
        let reshaped = self.sees_any(&["PIVOT", "TABLESAMPLE", "WITH"]) && self.sees_at(1, "(");
        let unpivot = self.sees("UNPIVOT") && self.sees_any_at(1, &["(", "INCLUDE", "EXCLUDE"]);
        let select = self.sees("SELECT") && self.sees_query_at(0);
        let nearest = (self.sees("MATCH_CONDITION") && self.sees_at(1, "(")) || self.sees_at(1, "NEAREST");
        reshaped || unpivot || select || nearest || self.sees_clause()
    }
}

fn join(
    left: Relation,
    right: Relation,
    kind: JoinKind,
    condition: JoinCondition,
    lateral: bool,
) -> Relation {
    Node::Join { left: Box::new(left), right: Box::new(right), kind, condition, lateral }.into()
}

fn sample(input: Box<Relation>, upper: f64, seed: Option<i64>) -> Relation {
    Node::Sample {
        input,
        sampling: Sampling { lower: 0.0, upper, with_replacement: false, sorts_first: false, seed },
    }
    .into()
}

fn integer(value: &Expression) -> Option<i64> {
    match value {
        Expression::Literal(Literal::Integer(value)) => Some((*value).into()),
        Expression::Literal(Literal::Long(value)) => Some(*value),
        _ => None,
    }
}

/// `sales` for `'data/sales.csv.gz'` and `'data/sales/'`. A pattern has none, nor has an address with a query.
fn name_of_file(file: &Relation) -> Option<&str> {
    let Node::Read { paths, .. } = &file.node else { return None };
    let path = paths.first().filter(|path| !path.contains('?'))?;
    let name = path.trim_end_matches('/').rsplit('/').next()?.split('.').next()?;
    Some(name).filter(|name| !name.is_empty() && !name.contains(['*', '[', '{', '@']))
}
