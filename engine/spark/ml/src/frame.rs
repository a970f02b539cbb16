//! A DataFrame, for the operators. Users' column names enter only as nodes of the tree, never as SQL text.

use crate::error::require;
use crate::table::{Table, vector_type};
use crate::udf::{kernel, nullable_kernel};
use crate::{Error, Host, Result, Value, attributes};
use firesteel_numerics::Kernel;
use firesteel_numerics::kernels::VectorKernel;
use firesteel_spark_functions::is_number;
use firesteel_spark_plans::{Rows, in_memory};
use firesteel_spark_sql::{parse_expression, parse_name, parse_statement};
use firesteel_spark_tree::{
    CastMode, CommonTable, DataType, Expression, Field, Literal, Node, Relation, Statement,
};

#[derive(Clone)]
pub struct Frame<'a> {
    pub host: &'a dyn Host,
    pub rows: Rows,
}

pub fn cast(value: Expression, to: DataType) -> Expression {
    Expression::cast(value, to, CastMode::Session)
}

pub fn double(value: f64) -> Expression {
    Expression::Literal(Literal::Double(value))
}

pub fn text(value: &str) -> Expression {
    Expression::Literal(Literal::String(value.to_owned()))
}

pub fn call<const N: usize>(function: &str, arguments: [Expression; N]) -> Expression {
    Expression::call(function, arguments.into())
}

pub fn expression(sql: &str) -> Result<Expression> {
    Ok(parse_expression(sql)?)
}

/// `transform(array, element -> …)`
pub fn each(array: Expression, body: impl FnOnce(Expression) -> Result<Expression>) -> Result<Expression> {
    let body = Box::new(body(Expression::LambdaVariable("element".to_owned()))?);
    Ok(call("transform", [array, Expression::Lambda { parameters: vec!["element".to_owned()], body }]))
}

fn alias(value: Expression, name: &str, metadata: Option<String>) -> Expression {
    Expression::Alias { child: Box::new(value), names: vec![name.to_owned()], metadata }
}

pub fn is_vector(field: &Field) -> bool {
    matches!(&field.data_type, DataType::UserDefined(own) if own.is_vector())
}

pub fn mistyped(field: &Field, wanted: &str) -> Error {
    Error::invalid(format!(
        "the column {} has to hold {wanted}, not {}",
        field.name,
        field.data_type.simple_string()
    ))
}

impl<'a> Frame<'a> {
    pub fn of(host: &'a dyn Host, relation: &Relation) -> Result<Self> {
        Ok(Self { host, rows: host.resolve(relation)? })
    }

    pub fn local(host: &'a dyn Host, table: &Table) -> Result<Self> {
        Ok(Self { host, rows: in_memory(table.batch.clone(), &table.fields)? })
    }

    pub fn step(&self, node: impl FnOnce(Box<Relation>) -> Node) -> Result<Self> {
        Self::of(self.host, &node(Box::new(self.rows.as_input())).into())
    }

    pub fn has(&self, name: &str) -> bool {
        self.rows.fields().iter().any(|field| field.name == name)
    }

    /// A column, or a field of one.
    pub fn column(&self, name: &str) -> Result<(Expression, Field)> {
        if let Some(field) = self.rows.fields().into_iter().find(|field| field.name == name) {
            return Ok((Expression::column(name), field));
        }
        let column = Expression::Column {
            parts: parse_name(name).unwrap_or_else(|_| vec![name.to_owned()]),
            plan_id: None,
        };
        let found = self.step(|input| Node::Project { input, expressions: vec![column.clone()] });
        let field = found.ok().and_then(|found| found.rows.fields().pop()).ok_or_else(|| {
            let names: Vec<String> = self.rows.fields().into_iter().map(|field| field.name).collect();
            Error::invalid(format!("the column {name} does not exist. Available: {}", names.join(", ")))
        })?;
        Ok((column, Field { name: name.to_owned(), ..field }))
    }

    pub fn field(&self, name: &str) -> Result<Field> {
        Ok(self.column(name)?.1)
    }

    /// As doubles.
    pub fn number(&self, name: &str) -> Result<Expression> {
        match self.column(name)? {
            (column, field) if is_number(&field.data_type) => Ok(cast(column, DataType::Double)),
            (_, field) => Err(mistyped(&field, "numbers")),
        }
    }

    pub fn vector(&self, name: &str) -> Result<Expression> {
        match self.column(name)? {
            (column, field) if is_vector(&field) => Ok(column),
            (_, field) => Err(mistyped(&field, "vectors (VectorAssembler makes such)")),
        }
    }

    /// Clustering takes arrays of numbers, too.
    pub fn vector_or_array(&self, name: &str) -> Result<Expression> {
        let (column, field) = self.column(name)?;
        match &field.data_type {
            DataType::Array { element, .. } if is_number(element) => Ok(call("array_to_vector", [column])),
            _ => self.vector(name),
        }
    }

    /// Numbers as doubles, truth values as 0 and 1, or vectors.
    pub fn feature(&self, name: &str) -> Result<(Expression, Field)> {
        match self.column(name)? {
            (column, field) if is_vector(&field) => Ok((column, field)),
            (column, field) if is_number(&field.data_type) || field.data_type == DataType::Boolean => {
                Ok((cast(column, DataType::Double), field))
            }
            (_, field) => Err(mistyped(
                &field,
                "numbers, truth values or vectors (StringIndexer makes numbers of texts)",
            )),
        }
    }

    pub fn words(&self, name: &str) -> Result<Expression> {
        let (column, field) = self.column(name)?;
        match &field.data_type {
            DataType::Array { element, .. } if **element == DataType::String => Ok(column),
            _ => Err(mistyped(&field, "arrays of texts (Tokenizer makes such)")),
        }
    }

    /// From the metadata, or else from the first row.
    pub fn vector_size(&self, name: &str) -> Result<usize> {
        if let Some(size) = attributes::size_of(&self.field(name)?) {
            return Ok(size);
        }
        require(self.rows.stream().is_none(), || {
            format!("the size of the vectors in {name} is unknown; VectorSizeHint states it")
        })?;
        let size = nullable_kernel(
            &Kernel::OfVector(VectorKernel::Size),
            vec![self.vector_or_array(name)?],
            DataType::Double,
        )?;
        let rows = self
            .select([("size", size)])?
            .sql("SELECT size FROM t WHERE size IS NOT NULL LIMIT 1")?
            .collect()?;
        rows.first().ok_or_else(Error::no_rows)?[0].count()
    }

    /// Fails if there is such a column.
    pub fn with(&self, name: &str, value: Expression, metadata: Option<String>) -> Result<Self> {
        require(!self.has(name), || {
            format!("the output column {name} already exists; drop it, or choose another name")
        })?;
        self.replaced(name, value, metadata)
    }

    pub fn replaced(&self, name: &str, value: Expression, metadata: Option<String>) -> Result<Self> {
        let columns = vec![alias(value, name, metadata.or_else(|| Some("{}".to_owned())))];
        self.step(|input| Node::WithColumns { input, columns })
    }

    /// With a column of vectors that a kernel makes of `input`.
    pub fn with_vectors(
        &self,
        name: &str,
        own: &Kernel,
        input: Expression,
        metadata: Option<String>,
    ) -> Result<Self> {
        self.with(name, kernel(own, vec![input], vector_type())?, metadata)
    }

    pub fn filter(&self, condition: Expression) -> Result<Self> {
        self.step(|input| Node::Filter { input, condition })
    }

    pub fn without(&self, names: Vec<String>) -> Result<Self> {
        self.step(|input| Node::Drop { input, columns: Vec::new(), names })
    }

    pub fn select<'n>(&self, columns: impl IntoIterator<Item = (&'n str, Expression)>) -> Result<Self> {
        let expressions = columns.into_iter().map(|(name, value)| alias(value, name, None)).collect();
        self.step(|input| Node::Project { input, expressions })
    }

    /// A query over these rows, which are called `t`.
    pub fn sql(&self, query: &str) -> Result<Self> {
        self.sql_with(query, &[])
    }

    pub fn sql_with(&self, query: &str, others: &[(&str, &Frame<'_>)]) -> Result<Self> {
        let tables: Vec<_> = [("t", &self.rows)]
            .into_iter()
            .chain(others.iter().map(|(name, frame)| (*name, &frame.rows)))
            .collect();
        Self::query(self.host, query, &tables)
    }

    pub fn query(host: &'a dyn Host, query: &str, tables: &[(&str, &Rows)]) -> Result<Self> {
        let Statement::Query(input) = parse_statement(query)? else {
            return Err(Error::invalid("the statement has to be a query"));
        };
        let table = |(name, rows): &(&str, &Rows)| CommonTable {
            name: (*name).to_owned(),
            is_recursive: false,
            max_level: None,
            columns: Vec::new(),
            relation: rows.as_table(),
        };
        Self::of(
            host,
            &Node::With { tables: tables.iter().map(table).collect(), input: Box::new(input) }.into(),
        )
    }

    pub fn table(&self) -> Result<Table> {
        Table::of_batches(self.rows.fields(), &self.host.collect(self.rows.clone())?)
    }

    pub fn collect(&self) -> Result<Vec<Vec<Value>>> {
        self.table()?.rows()
    }

    /// The numbers of the first row. NULL is NaN.
    pub fn numbers<const N: usize>(&self) -> Result<[f64; N]> {
        let rows = self.collect()?;
        let row = rows.first().ok_or_else(Error::no_rows)?;
        Ok(std::array::from_fn(|at| row.get(at).and_then(|value| value.number().ok()).unwrap_or(f64::NAN)))
    }
}
