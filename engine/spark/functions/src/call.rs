//! What a function of ours sees of its arguments, and how it gives its rows.

use crate::error::{Result, engine};
use crate::time::pattern::ParserPolicy;
use crate::time::zone::Zone;
use arrow::array::*;
use arrow::buffer::NullBuffer;
use arrow::datatypes::*;
use std::ops::Range;
use std::sync::Arc;

/// One call, with a batch of rows.
#[derive(Debug)]
pub struct Call<'a> {
    pub columns: Vec<Column>,
    pub rows: usize,
    /// The type that the plan expects.
    pub result: &'a DataType,
    pub ansi: bool,
    pub parser_policy: ParserPolicy,
    pub last_key_wins: bool,
    pub time_zone: &'a str,
    /// `key=value`, with commas between them.
    pub settings: &'a str,
}

/// An argument. A constant has one row, which stands for all.
#[derive(Debug, Clone)]
pub struct Column {
    pub array: ArrayRef,
    pub constant: bool,
}

impl Column {
    pub fn row(&self, row: usize) -> usize {
        if self.constant { 0 } else { row }
    }

    pub fn is_null(&self, row: usize) -> bool {
        self.array.is_null(self.row(row)) || *self.array.data_type() == DataType::Null
    }
}

#[inline(always)]
fn is_null(nulls: Option<&NullBuffer>, row: usize) -> bool {
    matches!(nulls, Some(nulls) if nulls.is_null(row))
}

/// What a function makes of a text argument that is mostly the same in all rows: a pattern, a zone, a unit.
pub struct Prepared<'a, T, F> {
    last: Option<(&'a str, T)>,
    prepare: F,
}

impl<'a, T, F: Fn(&'a str) -> Result<T>> Prepared<'a, T, F> {
    pub fn by(prepare: F) -> Self {
        Self { last: None, prepare }
    }

    #[inline(always)]
    pub fn get(&mut self, text: &'a str) -> Result<&T> {
        self.last.take_if(|(last, _)| !std::ptr::eq(*last, text) && *last != text);
        match &mut self.last {
            Some((_, prepared)) => Ok(prepared),
            none => Ok(&none.insert((text, (self.prepare)(text)?)).1),
        }
    }
}

/// An array of the values that `row` gives. Arrow's builder takes several times as long.
#[inline(always)]
pub fn primitives<T: ArrowPrimitiveType>(
    rows: usize,
    mut row: impl FnMut(usize) -> Result<Option<T::Native>>,
) -> Result<PrimitiveArray<T>> {
    let (mut values, mut valid) = (vec![T::Native::default(); rows], BooleanBufferBuilder::new(rows));
    valid.append_n(rows, true);
    for (index, value) in values.iter_mut().enumerate() {
        match row(index)? {
            Some(found) => *value = found,
            None => valid.set_bit(index, false),
        }
    }
    Ok(PrimitiveArray::new(
        values.into(),
        Some(NullBuffer::new(valid.finish())).filter(|nulls| nulls.null_count() > 0),
    ))
}

/// An argument whose rows are read one by one. `get` gives nothing for NULL.
macro_rules! readers {
    ($($(#[$about:meta])* $name:ident, $array:ty, $item:ty, |$a:ident, $row:ident| $value:expr;)*) => {$(
        $(#[$about])*
        #[derive(Debug)]
        pub struct $name<'a> {
            array: &'a $array,
            constant: bool,
        }

        impl<'a> $name<'a> {
            #[inline(always)]
            pub fn get(&self, row: usize) -> Option<$item> {
                let $row = if self.constant { 0 } else { row };
                let $a = self.array;
                if is_null($a.nulls(), $row) { None } else { Some($value) }
            }
        }
    )*};
}

readers! {
    Texts, StringArray, &'a str, |a, row| a.value(row);
    Binaries, BinaryArray, &'a [u8], |a, row| a.value(row);
    Booleans, BooleanArray, bool, |a, row| a.value(row);
    Maps, MapArray, Range<usize>, |a, row| a.value_offsets()[row] as usize..a.value_offsets()[row + 1] as usize;
}

#[derive(Debug)]
pub struct Lists<'a> {
    offsets: &'a [i32],
    /// Only a list view has them.
    sizes: Option<&'a [i32]>,
    nulls: Option<&'a NullBuffer>,
    values: &'a ArrayRef,
    constant: bool,
}

impl<'a> Lists<'a> {
    /// Where the elements of a row lie among [`Self::values`].
    #[inline(always)]
    pub fn get(&self, row: usize) -> Option<Range<usize>> {
        let row = if self.constant { 0 } else { row };
        let start = self.offsets[row];
        let end = self.sizes.map_or_else(|| self.offsets[row + 1], |sizes| start + sizes[row]);
        (!is_null(self.nulls, row)).then_some(start as usize..end as usize)
    }

    pub fn values(&self) -> &'a ArrayRef {
        self.values
    }
}

impl<'a> Maps<'a> {
    pub fn keys(&self) -> &'a ArrayRef {
        self.array.keys()
    }

    pub fn values(&self) -> &'a ArrayRef {
        self.array.values()
    }
}

/// Numbers, dates, instants.
#[derive(Debug)]
pub struct Values<'a, T: ArrowPrimitiveType> {
    array: &'a PrimitiveArray<T>,
    constant: bool,
}

impl<T: ArrowPrimitiveType> Values<'_, T> {
    #[inline(always)]
    pub fn get(&self, row: usize) -> Option<T::Native> {
        let row = if self.constant { 0 } else { row };
        if is_null(self.array.nulls(), row) { None } else { Some(self.array.values()[row]) }
    }
}

/// Text or bytes, as bytes.
#[derive(Debug)]
pub enum Octets<'a> {
    Text(Texts<'a>),
    Binary(Binaries<'a>),
}

impl<'a> Octets<'a> {
    #[inline(always)]
    pub fn get(&self, row: usize) -> Option<&'a [u8]> {
        match self {
            Self::Text(texts) => texts.get(row).map(str::as_bytes),
            Self::Binary(binaries) => binaries.get(row),
        }
    }
}

impl<'a> Call<'a> {
    pub fn column(&self, at: usize) -> Result<&Column> {
        self.columns.get(at).ok_or_else(|| engine(format!("a function misses argument {at}")))
    }

    pub fn has(&self, at: usize) -> bool {
        at < self.columns.len()
    }

    pub fn is_text(&self, at: usize) -> bool {
        self.columns.get(at).is_some_and(|column| *column.array.data_type() == DataType::Utf8)
    }

    fn read<T: 'static>(&self, at: usize) -> Result<(&T, bool)> {
        let column = self.column(at)?;
        let array = column.array.as_any().downcast_ref::<T>();
        let found = column.array.data_type();
        Ok((array.ok_or_else(|| engine(format!("argument {at} of a function is {found}")))?, column.constant))
    }

    pub fn values<T: ArrowPrimitiveType>(&self, at: usize) -> Result<Values<'_, T>> {
        let (array, constant) = self.read(at)?;
        Ok(Values { array, constant })
    }

    pub fn int(&self, at: usize) -> Result<Values<'_, Int32Type>> {
        self.values(at)
    }

    pub fn long(&self, at: usize) -> Result<Values<'_, Int64Type>> {
        self.values(at)
    }

    pub fn double(&self, at: usize) -> Result<Values<'_, Float64Type>> {
        self.values(at)
    }

    pub fn decimal(&self, at: usize) -> Result<Values<'_, Decimal128Type>> {
        self.values(at)
    }

    /// Days since 1970.
    pub fn date(&self, at: usize) -> Result<Values<'_, Date32Type>> {
        self.values(at)
    }

    /// Microseconds since 1970.
    pub fn instant(&self, at: usize) -> Result<Values<'_, TimestampMicrosecondType>> {
        self.values(at)
    }

    /// Nanoseconds since midnight.
    pub fn time(&self, at: usize) -> Result<Values<'_, arrow::datatypes::Time64NanosecondType>> {
        self.values(at)
    }

    pub fn times(&self, row: impl FnMut(usize) -> Result<Option<i64>>) -> Result<ArrayRef> {
        self.make::<arrow::datatypes::Time64NanosecondType>(row)
    }

    pub fn boolean(&self, at: usize) -> Result<Booleans<'_>> {
        let (array, constant) = self.read(at)?;
        Ok(Booleans { array, constant })
    }

    pub fn text(&self, at: usize) -> Result<Texts<'_>> {
        let (array, constant) = self.read(at)?;
        Ok(Texts { array, constant })
    }

    pub fn bytes(&self, at: usize) -> Result<Octets<'_>> {
        if self.is_text(at) {
            return Ok(Octets::Text(self.text(at)?));
        }
        let (array, constant) = self.read(at)?;
        Ok(Octets::Binary(Binaries { array, constant }))
    }

    pub fn list(&self, at: usize) -> Result<Lists<'_>> {
        let Column { array, constant } = self.column(at)?;
        let (offsets, sizes, values) = match array.as_list_view_opt::<i32>() {
            Some(views) => (views.value_offsets(), Some(views.value_sizes()), views.values()),
            None => {
                let (lists, _) = self.read::<ListArray>(at)?;
                (lists.value_offsets(), None, lists.values())
            }
        };
        Ok(Lists { offsets, sizes, nulls: array.nulls(), values, constant: *constant })
    }

    pub fn map(&self, at: usize) -> Result<Maps<'_>> {
        let (array, constant) = self.read(at)?;
        Ok(Maps { array, constant })
    }

    /// What an argument that the plan gives as a constant says.
    pub fn option(&self, at: usize) -> Result<Option<&str>> {
        let (array, _) = self.read::<StringArray>(at)?;
        Ok((!array.is_empty() && array.is_valid(0)).then(|| array.value(0)))
    }

    /// One of [`crate::udf::KERNEL_SETTINGS`], in lower case, if the user has set it.
    pub fn setting(&self, key: &str) -> Option<&str> {
        self.settings.split(',').find_map(|entry| entry.strip_prefix(key)?.strip_prefix('='))
    }

    pub fn is_on(&self, key: &str) -> bool {
        self.setting(key) == Some("true")
    }

    pub fn zone(&self) -> Result<Zone> {
        Ok(Zone::parse(self.time_zone)?)
    }

    pub fn make<T: ArrowPrimitiveType>(
        &self,
        row: impl FnMut(usize) -> Result<Option<T::Native>>,
    ) -> Result<ArrayRef> {
        let array = primitives::<T>(self.rows, row)?;
        let same_kind = std::mem::discriminant(self.result) == std::mem::discriminant(&T::DATA_TYPE);
        Ok(Arc::new(if same_kind { array.with_data_type(self.result.clone()) } else { array }))
    }

    pub fn ints(&self, row: impl FnMut(usize) -> Result<Option<i32>>) -> Result<ArrayRef> {
        self.make::<Int32Type>(row)
    }

    pub fn longs(&self, row: impl FnMut(usize) -> Result<Option<i64>>) -> Result<ArrayRef> {
        self.make::<Int64Type>(row)
    }

    pub fn doubles(&self, row: impl FnMut(usize) -> Result<Option<f64>>) -> Result<ArrayRef> {
        self.make::<Float64Type>(row)
    }

    pub fn dates(&self, row: impl FnMut(usize) -> Result<Option<i32>>) -> Result<ArrayRef> {
        self.make::<Date32Type>(row)
    }

    pub fn instants(&self, row: impl FnMut(usize) -> Result<Option<i64>>) -> Result<ArrayRef> {
        self.make::<TimestampMicrosecondType>(row)
    }

    pub fn booleans(&self, mut row: impl FnMut(usize) -> Result<Option<bool>>) -> Result<ArrayRef> {
        let mut builder = BooleanBuilder::with_capacity(self.rows);
        for index in 0..self.rows {
            builder.append_option(row(index)?);
        }
        Ok(Arc::new(builder.finish()))
    }

    pub fn texts<S: AsRef<str>>(&self, mut row: impl FnMut(usize) -> Result<Option<S>>) -> Result<ArrayRef> {
        let mut builder = StringBuilder::with_capacity(self.rows, self.rows * 16);
        for index in 0..self.rows {
            builder.append_option(row(index)?);
        }
        Ok(Arc::new(builder.finish()))
    }

    /// Texts that are put together: `row` writes each into an empty buffer, and gives `None` for NULL.
    pub fn written(&self, mut row: impl FnMut(usize, &mut String) -> Result<Option<()>>) -> Result<ArrayRef> {
        let (mut builder, mut text) =
            (StringBuilder::with_capacity(self.rows, self.rows * 16), String::new());
        for index in 0..self.rows {
            text.clear();
            builder.append_option(row(index, &mut text)?.map(|()| &text));
        }
        Ok(Arc::new(builder.finish()))
    }

    /// Bytes, or text where the plan expects that: the function gives what is valid then.
    pub fn octets<B: AsRef<[u8]>>(
        &self,
        mut row: impl FnMut(usize) -> Result<Option<B>>,
    ) -> Result<ArrayRef> {
        if *self.result == DataType::Utf8 {
            return self.written(|index, out| {
                Ok(row(index)?.map(|bytes| out.push_str(&crate::formats::bytes::lossy(bytes.as_ref()))))
            });
        }
        let mut builder = BinaryBuilder::with_capacity(self.rows, self.rows * 16);
        for index in 0..self.rows {
            builder.append_option(row(index)?);
        }
        Ok(Arc::new(builder.finish()))
    }

    /// Arrays of texts: `row` appends the elements of each, or gives `None` for NULL.
    pub fn text_lists(
        &self,
        mut row: impl FnMut(usize, &mut StringBuilder) -> Result<Option<()>>,
    ) -> Result<ArrayRef> {
        let mut builder = ListBuilder::with_capacity(
            StringBuilder::with_capacity(self.rows * 4, self.rows * 32),
            self.rows,
        );
        for index in 0..self.rows {
            let found = row(index, builder.values())?;
            builder.append(found.is_some());
        }
        Ok(Arc::new(builder.finish()))
    }
}

/// Rows of a function that is NULL where an argument is: `rows!(call.texts, |s: text, n: int| Ok(Some(…)))`.
/// `call.written(out)` names the buffer of [`Call::written`].
macro_rules! rows {
    ($call:ident.$out:ident $(($buffer:ident))?, |$($name:ident: $kind:ident),+| $body:expr) => {{
        let mut at = 0..;
        $(let $name = $call.$kind(at.next().unwrap_or(0))?;)+
        $call.$out(|row $(, $buffer)?| {
            $(let Some($name) = $name.get(row) else { return Ok(None) };)+
            $body
        })
    }};
}
pub(crate) use rows;
