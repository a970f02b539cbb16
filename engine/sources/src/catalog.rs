//! Catalogs: tables and views by name.
