//! Reads of Parquet's flat columns that decode only the rows which filters have left.
