//! The warehouse: a catalog whose descriptions lie beside the tables' files.
