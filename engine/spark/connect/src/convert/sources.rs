//! Relations that begin a query, those that a client draws, and those that we refuse.

use super::literal::tree_literal;
use super::{Reader, count, invalid, missing, options, sql};
use crate::protocol as wire;
use crate::protocol::relation::RelType;
use firesteel_sources::format::PREDICATES;
use firesteel_spark_session::batches::joined;
use firesteel_spark_session::catalog::parse_schema;
use firesteel_spark_session::connector::SOURCE_NAME;
use firesteel_spark_sql::parse_name;
use firesteel_spark_tree::{Condition, Node, Relation, SqlConf, Statement};

impl Reader<'_> {
    pub(super) fn without_input(&mut self, kind: RelType) -> Result<Relation, Condition> {
        let node = match kind {
            RelType::Read(read) if read.is_streaming => Node::Stream(Box::new(source(read, &self.conf)?)),
            RelType::Read(read) => source(read, &self.conf)?,
            RelType::LocalRelation(rows) => Node::Local {
                data: rows.data.map(|data| data.to_vec()),
                schema: rows.schema.as_deref().map(|text| parse_schema(text, &self.conf)).transpose()?,
            },
            RelType::CachedLocalRelation(rows) => self.cached_rows(&rows.hash)?,
            RelType::ChunkedCachedLocalRelation(rows) => self.chunks(&rows)?,
            RelType::Range(range) => Node::Range {
                start: range.start.unwrap_or(0),
                end: range.end,
                step: range.step,
                partitions: range.num_partitions.map(|number| count(number, "numPartitions")).transpose()?,
            },
            RelType::UnresolvedTableValuedFunction(function) => Node::TableFunction {
                name: function.function_name,
                arguments: self.expressions(&function.arguments)?,
            },
            RelType::Extension(extension) => match self.delta_relation(&extension)? {
                Statement::Query(relation) => return Ok(relation),
                _ => return Err(invalid("a change of a Delta table is no input of a query")),
            },
            RelType::MlRelation(message) => self.ml_relation(&message)?,
            RelType::Catalog(catalog) => super::catalog::question(catalog)?,
            other => match self.python_node(other)? {
                Ok(node) => node,
                Err(other) => return self.statistics(other),
            },
        };
        Ok(node.into())
    }

    fn statistics(&mut self, kind: RelType) -> Result<Relation, Condition> {
        let node = match kind {
            RelType::ShowString(show) => Node::ShowString {
                input: self.input(&show.input)?,
                rows: show.num_rows,
                truncate: show.truncate,
                vertical: show.vertical,
            },
            RelType::HtmlString(show) => Node::HtmlString {
                input: self.input(&show.input)?,
                rows: show.num_rows,
                truncate: show.truncate,
            },
            RelType::FillNa(fill) => Node::FillNa {
                input: self.input(&fill.input)?,
                columns: fill.cols,
                values: fill.values.iter().map(tree_literal).collect::<Result<_, _>>()?,
            },
            RelType::DropNa(drop) => Node::DropNa {
                input: self.input(&drop.input)?,
                columns: drop.cols,
                // Nothing can be missing less than no value at all.
                at_least: drop.min_non_nulls.map(|number| u32::try_from(number).unwrap_or(0)),
            },
            RelType::Replace(replace) => {
                let value = |value: &Option<wire::expression::Literal>| match value {
                    Some(value) => tree_literal(value),
                    None => Err(missing("NAReplace.Replacement")),
                };
                let pairs = replace.replacements.iter();
                Node::Replace {
                    input: self.input(&replace.input)?,
                    columns: replace.cols,
                    pairs: pairs
                        .map(|pair| Ok((value(&pair.old_value)?, value(&pair.new_value)?)))
                        .collect::<Result<_, Condition>>()?,
                }
            }
            RelType::Summary(summary) => {
                Node::Summary { input: self.input(&summary.input)?, statistics: summary.statistics }
            }
            RelType::Describe(describe) => {
                Node::Describe { input: self.input(&describe.input)?, columns: describe.cols }
            }
            RelType::Crosstab(table) => {
                Node::Crosstab { input: self.input(&table.input)?, left: table.col1, right: table.col2 }
            }
            RelType::Cov(pair) => {
                Node::Covariance { input: self.input(&pair.input)?, left: pair.col1, right: pair.col2 }
            }
            RelType::Corr(pair) => match pair.method.as_deref() {
                None | Some("pearson") => {
                    Node::Correlation { input: self.input(&pair.input)?, left: pair.col1, right: pair.col2 }
                }
                Some(method) => {
                    return Err(Condition::unsupported(format!("the correlation {method} (pearson is)")));
                }
            },
            RelType::ApproxQuantile(quantile) => Node::ApproxQuantile {
                input: self.input(&quantile.input)?,
                columns: quantile.cols,
                probabilities: quantile.probabilities,
                error: quantile.relative_error,
            },
            RelType::FreqItems(items) => Node::FrequentItems {
                input: self.input(&items.input)?,
                columns: items.cols,
                support: items.support.unwrap_or(0.01),
            },
            RelType::SampleBy(sample) => {
                let fraction = |fraction: &wire::stat_sample_by::Fraction| match &fraction.stratum {
                    Some(stratum) => Ok((tree_literal(stratum)?, fraction.fraction)),
                    None => Err(missing("StatSampleBy.Fraction.stratum")),
                };
                Node::SampleBy {
                    input: self.input(&sample.input)?,
                    column: self.expression(&sample.col)?,
                    fractions: sample.fractions.iter().map(fraction).collect::<Result<_, _>>()?,
                    // Each time another choice, as in Spark.
                    seed: sample.seed.unwrap_or_else(|| uuid::Uuid::new_v4().as_u64_pair().0.cast_signed()),
                }
            }
            other => return Err(refused(&other)),
        };
        Ok(node.into())
    }

    pub(super) fn sql(&mut self, text: &wire::Sql) -> Result<Relation, Condition> {
        match sql(self, text)? {
            Statement::Query(relation) => Ok(relation),
            _ => Err(invalid("a statement that gives no rows stands where rows are wanted")),
        }
    }

    fn cached_rows(&self, hash: &str) -> Result<Node, Condition> {
        let data = self.artifact(hash)?;
        let rows = <wire::LocalRelation as prost::Message>::decode(data.as_slice())
            .map_err(|error| invalid(format!("the rows {hash}: {error}")))?;
        Ok(Node::Local {
            data: rows.data.map(|data| data.to_vec()),
            schema: rows.schema.as_deref().map(|text| parse_schema(text, &self.conf)).transpose()?,
        })
    }

    fn chunks(&self, rows: &wire::ChunkedCachedLocalRelation) -> Result<Node, Condition> {
        let text = rows.schema_hash.as_ref().map(|hash| self.artifact(hash)).transpose()?;
        let schema = match text.map(String::from_utf8) {
            None => None,
            Some(Ok(text)) => Some(parse_schema(&text, &self.conf)?),
            Some(Err(_)) => return Err(invalid("the schema of local rows is no text")),
        };
        let chunks =
            rows.data_hashes.iter().map(|hash| self.artifact(hash)).collect::<Result<Vec<_>, _>>()?;
        Ok(Node::Local { data: joined(chunks)?, schema })
    }

    fn artifact(&self, hash: &str) -> Result<Vec<u8>, Condition> {
        self.session.artifact(hash).ok_or_else(|| {
            let message = format!("the rows {hash} have not been sent, or are gone");
            Condition::new("CONNECT_INVALID_PLAN.NOT_FOUND_CACHED_LOCAL_RELATION", "56K00", message)
                .with("hash", hash)
        })
    }
}

fn source(read: wire::Read, conf: &SqlConf) -> Result<Node, Condition> {
    use wire::read::ReadType;
    if let Some(ReadType::DataSource(source)) = &read.read_type {
        let condition = if read.is_streaming { "_LEGACY_ERROR_TEMP_1188" } else { "_LEGACY_ERROR_TEMP_1306" };
        super::check_one_path(&source.paths, &options(&source.options), condition)?;
    }

    Ok(match read.read_type.ok_or_else(|| missing("Read.read_type"))? {
        ReadType::NamedTable(table) => {
            Node::Table { name: parse_name(&table.unparsed_identifier)?, options: options(&table.options) }
        }
        ReadType::DataSource(mut source) if source.source_name.is_some() => {
            source.options.extend(source.source_name.take().map(|name| (SOURCE_NAME.to_owned(), name)));
            return self::source(wire::Read { read_type: Some(ReadType::DataSource(source)), ..read }, conf);
        }
        ReadType::DataSource(mut source) if !source.predicates.is_empty() => {
            let predicates = serde_json::json!(std::mem::take(&mut source.predicates)).to_string();
            source.options.insert(PREDICATES.to_owned(), predicates);
            return self::source(
                wire::Read { read_type: Some(ReadType::DataSource(source)), ..Default::default() },
                conf,
            );
        }

        ReadType::DataSource(source) => Node::Read {
            format: source.format.filter(|format| !format.is_empty()),
            schema: source
                .schema
                .as_deref()
                .filter(|text| !text.is_empty())
                .map(|text| parse_schema(text, conf))
                .transpose()?,
            options: options(&source.options),
            paths: source.paths,
        },
    })
}

fn refused(kind: &RelType) -> Condition {
    Condition::unsupported(match kind {
        RelType::NearestByJoin(_) => "a join of nearest rows",
        RelType::RelationChanges(_) => "a change feed",
        _ => "this relation",
    })
}
