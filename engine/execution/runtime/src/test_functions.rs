//! SQL functions for tests of failure, there only with `--conf firesteel.test.functions=true`: they let a test decide when a
//! task fails or stands still, on whichever executor it runs, without guessing at times.
//!
//! All return their first argument. They talk to the test through a directory.
//!
//! - `test_fail(value, 'DIR', n)`: the first `n` batches that come through, in all processes together, fail.
//! - `test_panic(value, 'DIR', n)`: the first `n` batches that come through panic.
//! - `test_eat(value, 'DIR', n)`: the first `n` batches that come through take memory until the process is killed.
//! - `test_hold(value, key, 'DIR')`: a batch with a row in which `value = key` leaves the file `held-PID` in the directory
//!   and goes on once there is a file `go`.
//! - `test_pace(value, 'DIR', n)`: each row takes `n` microseconds, however busy the machine is.
//! - `test_hold_once(value, key, 'DIR')`: the same, but only the first that comes there stands still.
//! - `test_hold_thread(value, key, 'DIR')`: the same as `test_hold`, but nothing else of the thread goes on either.

use datafusion::arrow::array::Array;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::{ScalarValue, exec_err};
use datafusion::error::Result;
use datafusion::execution::SessionStateBuilder;
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

fn all() -> [ScalarUDF; 7] {
    let signature = Signature::any(3, Volatility::Stable);
    [
        ScalarUDF::from(TestFunction { kind: Kind::Fail, signature: signature.clone() }),
        ScalarUDF::from(TestFunction { kind: Kind::Panic, signature: signature.clone() }),
        ScalarUDF::from(TestFunction { kind: Kind::Eat, signature: signature.clone() }),
        ScalarUDF::from(TestFunction { kind: Kind::Pace, signature: signature.clone() }),
        ScalarUDF::from(TestFunction { kind: Kind::Hold, signature: signature.clone() }),
        ScalarUDF::from(TestFunction { kind: Kind::HoldOnce, signature: signature.clone() }),
        ScalarUDF::from(TestFunction { kind: Kind::HoldThread, signature }),
    ]
}

/// Adds all of this to a session.
pub fn with_all(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    builder.scalar_functions().get_or_insert_default().extend(all().into_iter().map(Arc::new));
    builder
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Kind {
    Fail,
    Panic,
    Eat,
    Pace,
    Hold,
    HoldOnce,
    HoldThread,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct TestFunction {
    kind: Kind,
    signature: Signature,
}

impl ScalarUDFImpl for TestFunction {
    fn name(&self) -> &str {
        match self.kind {
            Kind::Fail => "test_fail",
            Kind::Panic => "test_panic",
            Kind::Eat => "test_eat",
            Kind::Pace => "test_pace",
            Kind::Hold => "test_hold",
            Kind::HoldOnce => "test_hold_once",
            Kind::HoldThread => "test_hold_thread",
        }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, arguments: &[DataType]) -> Result<DataType> {
        match arguments.first() {
            Some(first) => Ok(first.clone()),
            None => exec_err!("{} needs three arguments", self.name()),
        }
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [value, second, third] = call.args.as_slice() else {
            return exec_err!("{} needs three arguments", self.name());
        };
        match self.kind {
            Kind::Fail => {
                if let Some((n, times)) = next_of(&directory(second)?, third)? {
                    return exec_err!("test_fail fails, {n} of {times}");
                }
            }
            Kind::Panic => {
                if let Some((n, times)) = next_of(&directory(second)?, third)? {
                    blow_up(n, times);
                }
            }
            Kind::Eat => {
                if next_of(&directory(second)?, third)?.is_some() {
                    return eat();
                }
            }
            Kind::Pace => {
                let ColumnarValue::Scalar(ScalarValue::Int64(Some(micros))) = third else {
                    return exec_err!("the pace must be a literal");
                };
                let time =
                    Duration::from_micros(micros.unsigned_abs().saturating_mul(call.number_rows as u64));
                tokio::task::block_in_place(|| std::thread::sleep(time));
            }
            kind => hold(value, second, &directory(third)?, kind)?,
        }
        Ok(value.clone())
    }
}

fn directory(argument: &ColumnarValue) -> Result<PathBuf> {
    match argument {
        ColumnarValue::Scalar(scalar) if scalar.try_as_str().flatten().is_some() => {
            Ok(PathBuf::from(scalar.try_as_str().flatten().unwrap_or_default()))
        }
        _ => exec_err!("the directory must be a text literal"),
    }
}

/// Whether this call is one of the first so many, in all processes together: its number, from 1, and how many there are.
fn next_of(directory: &Path, times: &ColumnarValue) -> Result<Option<(i64, i64)>> {
    let ColumnarValue::Scalar(ScalarValue::Int64(Some(times))) = times else {
        return exec_err!("the number of times must be a literal");
    };
    // Whoever makes the file is it.
    let is_mine = |n: &i64| {
        OpenOptions::new().write(true).create_new(true).open(directory.join(format!("taken-{n}"))).is_ok()
    };
    Ok((1..=*times).find(is_mine).map(|n| (n, *times)))
}

#[expect(clippy::panic, reason = "that is what it is for")]
fn blow_up(n: i64, times: i64) {
    panic!("test_panic panics, {n} of {times}");
}

fn eat() -> Result<ColumnarValue> {
    /// So much harms no machine that these tests run on.
    const PIECES: usize = 1024;
    let mut eaten = Vec::new();
    for n in 0..PIECES {
        // Other than zeros, which the kernel gives for nothing.
        eaten.push(vec![(n % 255) as u8 + 1; 4 << 20]);
    }
    exec_err!("test_eat took {} MiB and nobody minded", eaten.len() * 4)
}

fn hold(value: &ColumnarValue, key: &ColumnarValue, directory: &Path, kind: Kind) -> Result<()> {
    let ColumnarValue::Scalar(key) = key else { return exec_err!("the key must be a literal") };
    // As text, so that a literal need not have the column's exact type.
    let key = key.to_string();
    let held = match value {
        ColumnarValue::Scalar(value) => value.to_string() == key,
        ColumnarValue::Array(values) => (0..values.len())
            .any(|row| ScalarValue::try_from_array(values, row).is_ok_and(|v| v.to_string() == key)),
    };
    if !held {
        return Ok(());
    }
    if kind == Kind::HoldOnce
        && OpenOptions::new().write(true).create_new(true).open(directory.join("first")).is_err()
    {
        return Ok(());
    }
    // By the number in the executor's own name: its process id may be one of a namespace of its own, the same in each.
    let name = std::env::args().next_back().unwrap_or_default();
    let number = name.rsplit('-').next().unwrap_or_default();
    std::fs::write(directory.join(format!("held-{number}")), [])?;
    let go = directory.join("go");
    let wait = || {
        while !go.exists() {
            std::thread::sleep(Duration::from_millis(5));
        }
    };
    match kind {
        Kind::HoldThread => wait(),
        // Other tasks of this thread must go on, above all the one that hears that this one is cancelled.
        _ => tokio::task::block_in_place(wait),
    }
    Ok(())
}

/// So that tables of a few rows take every spilling path.
pub fn spill_always(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    builder.config().get_or_insert_default().set_extension(Arc::new(firesteel_tuned::SpillAlways));
    builder
}
