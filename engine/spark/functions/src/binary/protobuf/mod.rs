//! `from_protobuf` and `to_protobuf`, by a set of file descriptors.

mod decode;
mod encode;
mod types;

use super::datum::{Datum, from_array, to_array};
use super::{as_argument, bytes, flag, is_permissive, malformed, options_in, options_of};
use crate::build::{self, known_text, wrong};
use crate::call::Call;
use crate::{Session, Typed, error, table};
use arrow::array::ArrayRef;
use datafusion::common::ScalarValue;
use firesteel_spark_tree::{Condition, DataType};
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor};

const TIMESTAMP: &str = "google.protobuf.Timestamp";
const DURATION: &str = "google.protobuf.Duration";

/// Such as `google.protobuf.Int32Value`.
fn is_wrapper(message: &MessageDescriptor) -> bool {
    message.parent_file().name() == "google/protobuf/wrappers.proto"
}

fn descriptor(name: &str, files: &[u8]) -> Result<MessageDescriptor, Condition> {
    let pool = DescriptorPool::decode(files).map_err(|error| {
        let message = format!("{error}; make it with protoc --include_imports --descriptor_set_out");
        Condition::new("CANNOT_PARSE_PROTOBUF_DESCRIPTOR", "22018", message)
    })?;

    let found = pool
        .all_messages()
        .find(|own| own.full_name() == name || (own.name() == name && own.parent_message().is_none()));
    found.ok_or_else(|| {
        Condition::new(
            "PROTOBUF_MESSAGE_NOT_FOUND",
            "42K0G",
            format!("the descriptors have no message {name}"),
        )
    })
}

fn descriptor_of(function: &str, arguments: &[Typed]) -> Result<MessageDescriptor, Condition> {
    if !(2..=4).contains(&arguments.len()) {
        return Err(wrong(function, "[2, 3, 4]", arguments));
    }
    let Some(ScalarValue::Binary(Some(files))) = arguments.get(2).and_then(build::known_value) else {
        return Err(Condition::unsupported(format!("{function} by a Java class, or by a path in SQL,"))
            .instead("PySpark's descFilePath, or the descriptors' bytes"));
    };
    descriptor(&known_text(function, "messageName", &arguments[1])?, &files)
}

fn descriptor_in(call: &Call<'_>) -> error::Result<MessageDescriptor> {
    Ok(descriptor(call.option(1)?.unwrap_or_default(), call.bytes(2)?.get(0).unwrap_or_default())?)
}

pub(crate) fn from_protobuf(arguments: Vec<Typed>, session: &Session) -> Result<Typed, Condition> {
    let message = descriptor_of("from_protobuf", &arguments)?;
    let options = options_of(arguments.get(3))?;
    is_permissive(&options)?;

    let data_type = types::spark_type(&message, &options)?;
    let value = bytes("from_protobuf", &arguments[0], session)?;
    let arguments = vec![value, arguments[1].clone(), arguments[2].clone(), as_argument(&options)];
    table::call("from_protobuf", arguments, (data_type, true), session)
}

pub(crate) fn to_protobuf(mut arguments: Vec<Typed>, session: &Session) -> Result<Typed, Condition> {
    descriptor_of("to_protobuf", &arguments)?;
    let is_nullable = arguments[0].nullable;

    // The value's type tells all that the options would.
    arguments.truncate(3);
    arguments.push(build::option(&arguments[0].data_type.json()));
    table::call("to_protobuf", arguments, (DataType::Binary, is_nullable), session)
}

pub(crate) fn run_from(call: &Call<'_>) -> error::Result<ArrayRef> {
    let messages = call.bytes(0)?;
    let descriptor = descriptor_in(call)?;
    let options = options_in(call, 3)?;
    let decoder = decode::Decoder { emits_defaults: flag(&options, "emit.default.values")? };
    let data_type = types::spark_type(&descriptor, &options)?;
    let is_permissive = is_permissive(&options)?;

    let read = |bytes: &[u8]| {
        let message = DynamicMessage::decode(descriptor.clone(), bytes).map_err(|error| error.to_string());
        match message.and_then(|message| decoder.message(&message, &data_type)) {
            Err(why) if !is_permissive => Err(malformed("MALFORMED_PROTOBUF_MESSAGE", "XX000", &why)),
            read => Ok(read.unwrap_or_default()),
        }
    };
    let values = (0..call.rows)
        .map(|row| messages.get(row).map_or(Ok(Datum::Null), read))
        .collect::<Result<Vec<_>, _>>()?;
    to_array(&Vec::from_iter(&values), call.result)
}

pub(crate) fn run_to(call: &Call<'_>) -> error::Result<ArrayRef> {
    let column = call.column(0)?;
    let values = from_array(&column.array)?;
    let descriptor = descriptor_in(call)?;
    let data_type = DataType::from_json(call.option(3)?.unwrap_or_default())?;

    let write = |value| {
        encode::message(value, &data_type, &descriptor).map(|message| message.encode_to_vec()).map_err(
            |why| {
                let message = format!("a value does not fit the message {}: {why}", descriptor.name());
                Condition::new("UNABLE_TO_CONVERT_TO_PROTOBUF_MESSAGE_TYPE", "42K0G", message).into()
            },
        )
    };
    call.octets(|row| {
        Some(&values[column.row(row)]).filter(|value| **value != Datum::Null).map(write).transpose()
    })
}
