//! Small files, read as Spark reads them: `record.py` has asked it.

mod columnar;
mod literal;
mod misread;
mod read;
mod travel;
mod write;
