//! Spark's types. Their spellings (DDL, JSON, `simpleString`, a schema's tree) live beside them.

/// A column's or a value's type.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum DataType {
    Null,
    Boolean,
    Byte,
    Short,
    Integer,
    Long,
    Float,
    Double,
    Decimal {
        precision: u8,
        scale: i8,
    },
    String,
    /// A string that is not compared by its bytes.
    Collated(crate::Collation),
    Char(u32),
    VarChar(u32),
    Binary,
    Date,
    Time {
        precision: u8,
    },
    Timestamp,
    TimestampNtz,
    /// Months, shown in these units.
    YearMonthInterval {
        from: IntervalUnit,
        to: IntervalUnit,
    },
    /// Microseconds, shown in these units.
    DayTimeInterval {
        from: IntervalUnit,
        to: IntervalUnit,
    },
    /// Months, days and microseconds.
    CalendarInterval,
    Array {
        element: Box<DataType>,
        contains_null: bool,
    },
    Map {
        key: Box<DataType>,
        value: Box<DataType>,
        value_contains_null: bool,
    },
    Struct(Vec<Field>),
    Variant,
    UserDefined(Box<UserDefined>),
}

/// A type whose values Python makes objects of, such as the vectors of `pyspark.ml`. Queries only hand them on.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct UserDefined {
    pub stored: DataType,
    pub python_class: String,
    pub jvm_class: Option<String>,
    /// For a Python that cannot import it.
    pub pickled_class: Option<String>,
}

impl UserDefined {
    /// `pyspark.ml.linalg.VectorUDT`
    pub fn vector() -> Self {
        let array = |element| DataType::Array { element: Box::new(element), contains_null: false };
        let stored = DataType::Struct(vec![
            Field::new("type", DataType::Byte, false),
            Field::new("size", DataType::Integer, true),
            Field::new("indices", array(DataType::Integer), true),
            Field::new("values", array(DataType::Double), true),
        ]);
        Self {
            stored,
            python_class: "pyspark.ml.linalg.VectorUDT".to_owned(),
            jvm_class: Some("org.apache.spark.ml.linalg.VectorUDT".to_owned()),
            pickled_class: None,
        }
    }

    /// By its class and by what stores it: a file may name the one over anything.
    pub fn is_vector(&self) -> bool {
        self.known_name() == Some("vector")
            && self.stored.simple_string() == Self::vector().stored.simple_string()
    }

    /// `vector` or `matrix`, for those that come with PySpark.
    pub fn known_name(&self) -> Option<&'static str> {
        match self.python_class.as_str() {
            "pyspark.ml.linalg.VectorUDT" | "pyspark.mllib.linalg.VectorUDT" => Some("vector"),
            "pyspark.ml.linalg.MatrixUDT" | "pyspark.mllib.linalg.MatrixUDT" => Some("matrix"),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Field {
    pub name: String,
    pub data_type: DataType,
    pub nullable: bool,
    /// A JSON object, as the user gave it.
    pub metadata: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum IntervalUnit {
    Year,
    Month,
    Day,
    Hour,
    Minute,
    Second,
}

impl DataType {
    /// Texts without lengths: only tables know `CHAR(3)` and `VARCHAR(3)`; a cast or a file's schema that names them means `STRING`.
    #[must_use]
    pub fn without_lengths(self) -> Self {
        self.replaced(&|part| {
            if matches!(part, Self::Char(_) | Self::VarChar(_)) { Self::String } else { part }
        })
    }

    /// User-defined types as they are stored, but for PySpark's own. Python would import and unpickle any class that a file names.
    #[must_use]
    pub fn without_foreign_classes(self) -> Self {
        self.replaced(&|part| match part {
            Self::UserDefined(own) if own.known_name().is_none() || own.pickled_class.is_some() => own.stored,
            other => other,
        })
    }

    /// From the inside out.
    pub(crate) fn replaced(self, replace: &impl Fn(Self) -> Self) -> Self {
        let inner = |part: Box<Self>| Box::new(part.replaced(replace));
        replace(match self {
            Self::Array { element, contains_null } => Self::Array { element: inner(element), contains_null },
            Self::Map { key, value, value_contains_null } => {
                Self::Map { key: inner(key), value: inner(value), value_contains_null }
            }
            Self::Struct(fields) => {
                let field = |field: Field| Field { data_type: field.data_type.replaced(replace), ..field };
                Self::Struct(fields.into_iter().map(field).collect())
            }
            Self::UserDefined(own) => {
                Self::UserDefined(Box::new(UserDefined { stored: own.stored.replaced(replace), ..*own }))
            }
            other => other,
        })
    }
}
