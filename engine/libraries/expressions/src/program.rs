//! `program(text, bytes, argument, …)`: a compiled body on its way to executors. The text is for those who read a plan.

use crate::evaluate::{LazyExpr, with_lazy_operands};
use crate::lazy;
use datafusion::arrow::array::{RecordBatch, RecordBatchOptions};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, FieldRef, Schema, SchemaRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{ScalarValue, internal_datafusion_err, internal_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SessionStateBuilder, TaskContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, HigherOrderUDF, Operator, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF,
    ScalarUDFImpl, Signature, Volatility, lit,
};
use datafusion::physical_expr::expressions::{self, BinaryExpr, Column, LambdaExpr, Literal};
use datafusion::physical_expr::{PhysicalExprRef, ScalarFunctionExpr};
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion_proto::physical_plan::DefaultPhysicalExtensionCodec;
use datafusion_proto::physical_plan::from_proto::parse_physical_expr;
use datafusion_proto::physical_plan::to_proto::serialize_physical_expr;
use datafusion_proto::protobuf;
use prost::Message;
use std::collections::HashMap;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, PoisonError};

const SHOWN_CHARS_MAX: usize = 200;
/// The bytes begin with a digest: DataFusion shows the first ten, and different programs need different names.
const DIGEST_BYTES: usize = 8;

/// Behind the digest it is compressed, because it repeats its types at each step.
#[derive(Message)]
struct EncodedProgram {
    #[prost(message, required, tag = "1")]
    parameters: protobuf::Schema,
    #[prost(message, required, tag = "2")]
    body: protobuf::PhysicalExprNode,
}

#[derive(Debug)]
struct Program {
    parameters: SchemaRef,
    body: PhysicalExprRef,
}

pub(crate) fn program_call(
    shown: &str,
    body: PhysicalExprRef,
    parameters: &SchemaRef,
    result: FieldRef,
    arguments: Vec<Expr>,
    is_in_a_body: bool,
) -> Result<Expr> {
    let body = with_bytes_of_programs(body)?;
    let encoded = EncodedProgram {
        parameters: parameters.as_ref().try_into()?,
        body: serialize_physical_expr(&body, &DefaultPhysicalExtensionCodec {})?,
    };
    let compressed = zstd::bulk::compress(&encoded.encode_to_vec(), 1)?;
    let mut hasher = DefaultHasher::new();
    compressed.hash(&mut hasher);
    let bytes = [hasher.finish().to_le_bytes().as_slice(), &compressed].concat();

    let shown = match shown.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &shown[..end]),
        None => shown.to_owned(),
    };
    let constants = [lit(shown), lit(if is_in_a_body { &bytes[..DIGEST_BYTES] } else { &bytes[..] })];

    let volatility = if is_volatile(&body) { Volatility::Volatile } else { Volatility::Immutable };
    let program = Program { parameters: Arc::clone(parameters), body: with_lazy_operands(body)? };
    let function = ProgramFunction::udf(Source::Planned { program, result, bytes }, volatility);
    Ok(function.call(constants.into_iter().chain(arguments).collect()))
}

/// While a body is planned, the programs in it have only their digests: to find a call's type, DataFusion writes out all its bytes.
fn with_bytes_of_programs(body: PhysicalExprRef) -> Result<PhysicalExprRef> {
    let body = body.transform_up(|part| {
        let function =
            part.downcast_ref::<ScalarFunctionExpr>().and_then(|call| call.fun().inner().downcast_ref());
        let Some(ProgramFunction { source: Source::Planned { bytes, .. }, .. }) = function else {
            return Ok(Transformed::no(part));
        };

        let mut arguments = Vec::from_iter(part.children().into_iter().cloned());
        arguments[1] = Arc::new(Literal::new(ScalarValue::Binary(Some(bytes.clone()))));
        part.with_new_children(arguments).map(Transformed::yes)
    })?;
    Ok(body.data)
}

/// Conditions that are all true wherever a predicate is: the operands of its `AND`s, also of the lazy ones in a program. Taken out of
/// their order, they may fail for rows for which the predicate does not.
pub fn conjuncts(predicate: &PhysicalExprRef, schema: &Schema) -> Result<Vec<PhysicalExprRef>> {
    let mut found = Vec::new();
    let mut open = vec![Arc::clone(predicate)];
    while let Some(part) = open.pop() {
        let is_and = part.downcast_ref::<BinaryExpr>().is_some_and(|binary| *binary.op() == Operator::And)
            || part.downcast_ref::<LazyExpr>().is_some_and(LazyExpr::is_conjunction);
        if is_and {
            open.extend(part.children().into_iter().rev().cloned());
        } else if let Some(body) = inlined(&part, schema)? {
            open.push(body);
        } else {
            found.push(part);
        }
    }
    Ok(found)
}

/// The body of a call of a program, with the arguments in the place of the parameters. `None` for other expressions, and for a body
/// with a lambda, whose variables are numbered by the parameters.
fn inlined(expr: &PhysicalExprRef, schema: &Schema) -> Result<Option<PhysicalExprRef>> {
    let Some(call) = expr.downcast_ref::<ScalarFunctionExpr>() else { return Ok(None) };
    let (Some(function), [_, bytes, arguments @ ..]) =
        (call.fun().inner().downcast_ref::<ProgramFunction>(), call.args())
    else {
        return Ok(None);
    };
    let decoded;
    let program = match (&function.source, bytes.downcast_ref().map(Literal::value)) {
        (Source::Planned { program, .. }, _) => program,
        (Source::Sent(decoder), Some(ScalarValue::Binary(Some(bytes)))) => {
            decoded = decoder.program(bytes, call.config_options())?;
            &decoded
        }
        (Source::Sent(_), _) => return Ok(None),
    };
    if program.body.exists(|part| Ok(part.is::<LambdaExpr>()))? {
        return Ok(None);
    }

    let body = Arc::clone(&program.body).transform_up(|part| {
        let Some(index) = part.downcast_ref().map(Column::index) else { return Ok(Transformed::no(part)) };
        let (Some(argument), Some(parameter)) =
            (arguments.get(index), program.parameters.fields().get(index))
        else {
            return internal_err!("a program lacks its argument {index}");
        };
        expressions::cast(Arc::clone(argument), schema, parameter.data_type().clone()).map(Transformed::yes)
    })?;
    Ok(Some(body.data))
}

/// Lets a task read programs. They can call the functions that the builder has by now.
pub fn register_for_tasks(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    let higher_order = builder.higher_order_functions().clone().unwrap_or_default();
    let scalar = builder.scalar_functions().get_or_insert_default();

    let decoder = Arc::new(Decoder { scalar: scalar.clone(), higher_order, programs: Mutex::default() });
    scalar.extend(decoder.functions());
    builder
}

struct Decoder {
    scalar: Vec<Arc<ScalarUDF>>,
    higher_order: Vec<Arc<HigherOrderUDF>>,
    /// By their bytes.
    programs: Mutex<HashMap<Vec<u8>, Arc<Program>>>,
}

impl Decoder {
    fn functions(self: &Arc<Self>) -> [Arc<ScalarUDF>; 2] {
        let function = |volatility| ProgramFunction::udf(Source::Sent(Arc::clone(self)), volatility);
        [Volatility::Immutable, Volatility::Volatile].map(|volatility| Arc::new(function(volatility)))
    }

    fn program(&self, bytes: &[u8], options: &ConfigOptions) -> Result<Arc<Program>> {
        let mut programs = self.programs.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(program) = programs.get(bytes) {
            return Ok(Arc::clone(program));
        }

        let program = Arc::new(self.decode(bytes, options)?);
        programs.insert(bytes.to_vec(), Arc::clone(&program));
        Ok(program)
    }

    fn decode(&self, bytes: &[u8], options: &ConfigOptions) -> Result<Program> {
        let bytes = zstd::decode_all(bytes.get(DIGEST_BYTES..).unwrap_or_default())?;
        let encoded = EncodedProgram::decode(bytes.as_slice())
            .map_err(|error| DataFusionError::External(error.into()))?;
        let parameters = Schema::try_from(&encoded.parameters)?;

        // With this decoder, a program in this one would keep it alive for ever.
        let (scalar, higher_order) = (self.scalar.clone(), self.higher_order.clone());
        let inner = Arc::new(Self { scalar, higher_order, programs: Mutex::default() });
        let scalar = self.scalar.iter().cloned().chain(lazy::functions()).chain(inner.functions());
        let higher_order = self.higher_order.iter().cloned();

        let context = TaskContext::new(
            None,
            String::new(),
            options.clone().into(),
            scalar.map(|function| (function.name().to_owned(), function)).collect(),
            higher_order.map(|function| (function.name().to_owned(), function)).collect(),
            HashMap::new(),
            HashMap::new(),
            Arc::default(),
        );
        let body =
            parse_physical_expr(&encoded.body, &context, &parameters, &DefaultPhysicalExtensionCodec {})?;
        Ok(Program { parameters: Arc::new(parameters), body: with_lazy_operands(body)? })
    }
}

enum Source {
    /// In the process that has made the plan.
    Planned {
        program: Program,
        result: FieldRef,
        bytes: Vec<u8>,
    },
    Sent(Arc<Decoder>),
}

/// Two calls differ by their arguments, which hold the whole program.
struct ProgramFunction {
    source: Source,
    signature: Signature,
}

impl ProgramFunction {
    fn udf(source: Source, volatility: Volatility) -> ScalarUDF {
        Self { source, signature: Signature::variadic_any(volatility) }.into()
    }
}

impl fmt::Debug for ProgramFunction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl PartialEq for ProgramFunction {
    fn eq(&self, other: &Self) -> bool {
        self.signature == other.signature
    }
}

impl Eq for ProgramFunction {}

impl Hash for ProgramFunction {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.signature.hash(state);
    }
}

impl ScalarUDFImpl for ProgramFunction {
    fn name(&self) -> &str {
        if self.signature.volatility == Volatility::Volatile { "volatile_program" } else { "program" }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    /// DataFusion asks for names all the time, and would write out all bytes.
    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        let [_, Expr::Literal(ScalarValue::Binary(Some(bytes)), _), arguments @ ..] = arguments else {
            return internal_err!("a call without a program");
        };
        let names = Vec::from_iter(arguments.iter().map(|argument| argument.schema_name().to_string()));
        Ok(format!("program_{:x?}({})", &bytes[..bytes.len().min(DIGEST_BYTES)], names.join(",")))
    }

    fn return_type(&self, _types: &[DataType]) -> Result<DataType> {
        internal_err!("a program has a field for its result")
    }

    fn return_field_from_args(&self, _call: ReturnFieldArgs) -> Result<FieldRef> {
        match &self.source {
            Source::Planned { result, .. } => Ok(Arc::clone(result)),
            Source::Sent(_) => internal_err!("the result of a program is sent with its call"),
        }
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let mut arguments = call.args.into_iter().skip(1);
        let bytes = arguments.next().ok_or_else(|| internal_datafusion_err!("a call without a program"))?;

        let decoded;
        let program = match (&self.source, bytes) {
            (Source::Planned { program, .. }, _) => program,
            (Source::Sent(decoder), ColumnarValue::Scalar(ScalarValue::Binary(Some(bytes)))) => {
                decoded = decoder.program(&bytes, &call.config_options)?;
                &decoded
            }
            (Source::Sent(_), _) => return internal_err!("a program has to be a constant"),
        };

        // A scan may have chosen another layout for a column, such as views of strings.
        let mut columns = Vec::new();
        for (argument, parameter) in arguments.zip(program.parameters.fields()) {
            columns.push(cast(&argument.into_array(call.number_rows)?, parameter.data_type())?);
        }
        let options = RecordBatchOptions::new().with_row_count(Some(call.number_rows));
        let batch = RecordBatch::try_new_with_options(Arc::clone(&program.parameters), columns, &options)?;

        let values = program.body.evaluate(&batch)?.into_array(call.number_rows)?;
        Ok(ColumnarValue::Array(cast(&values, call.return_field.data_type())?))
    }
}
