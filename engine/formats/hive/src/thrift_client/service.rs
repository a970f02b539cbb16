//! The part of `hive_metastore.thrift` that is used. Fields have their names in [`crate::model`].

use super::codec::Type::{self, Bool, I16, I32, I64, List, Struct, Text, TextMap};

pub struct Method {
    pub name: &'static str,
    pub arguments: &'static [Type],
    pub result: Type,
    /// The id of its `NoSuchObjectException`.
    pub not_found: Option<i16>,
    /// The id of its `AlreadyExistsException`.
    pub exists: Option<i16>,
}

impl Method {
    const fn new(name: &'static str, arguments: &'static [Type]) -> Self {
        Self { name, arguments, result: Struct(&[]), not_found: None, exists: None }
    }

    const fn returns(self, result: Type) -> Self {
        Self { result, ..self }
    }

    const fn not_found(self, id: i16) -> Self {
        Self { not_found: Some(id), ..self }
    }

    const fn exists(self, id: i16) -> Self {
        Self { exists: Some(id), ..self }
    }
}

/// Without this capability, one such table would fail `SHOW TABLES`. They are refused where they are read.
pub const INSERT_ONLY_TABLES: i32 = 2;
pub const EXCLUSIVE: i32 = 3;
pub const TABLE_LEVEL: i32 = 2;
pub const ACQUIRED: i32 = 1;
pub const WAITING: i32 = 2;

const TEXTS: Type = List(&Text);
pub const EXCEPTION: Type = Struct(&[(1, "Message", Text)]);
const COLUMN: Type = Struct(&[(1, "Name", Text), (2, "Type", Text), (3, "Comment", Text)]);
const SORT_COLUMN: Type = Struct(&[(1, "Column", Text)]);
const SERDE: Type = Struct(&[(2, "SerializationLibrary", Text), (3, "Parameters", TextMap)]);
const STORAGE: Type = Struct(&[
    (1, "Columns", List(&COLUMN)),
    (2, "Location", Text),
    (3, "InputFormat", Text),
    (4, "OutputFormat", Text),
    (6, "NumberOfBuckets", I32),
    (7, "SerdeInfo", SERDE),
    (8, "BucketColumns", TEXTS),
    (9, "SortColumns", List(&SORT_COLUMN)),
    (10, "Parameters", TextMap),
]);
const DATABASE: Type = Struct(&[
    (1, "Name", Text),
    (2, "Description", Text),
    (3, "LocationUri", Text),
    (4, "Parameters", TextMap),
    (6, "OwnerName", Text),
]);
const TABLE: Type = Struct(&[
    (1, "Name", Text),
    (2, "DatabaseName", Text),
    (3, "Owner", Text),
    (4, "CreateTime", I32),
    (7, "StorageDescriptor", STORAGE),
    (8, "PartitionKeys", List(&COLUMN)),
    (9, "Parameters", TextMap),
    (10, "ViewOriginalText", Text),
    (11, "ViewExpandedText", Text),
    (12, "TableType", Text),
]);
const PARTITION: Type = Struct(&[
    (1, "Values", TEXTS),
    (2, "DatabaseName", Text),
    (3, "TableName", Text),
    (6, "StorageDescriptor", STORAGE),
    (7, "Parameters", TextMap),
]);

const CONTEXT: Type = Struct(&[(1, "Properties", TextMap)]);
const CAPABILITIES: Type = Struct(&[(1, "Values", List(&I32))]);
const TABLE_REQUEST: Type =
    Struct(&[(1, "Database", Text), (2, "Table", Text), (3, "Capabilities", CAPABILITIES)]);
const TABLE_RESULT: Type = Struct(&[(1, "Table", TABLE)]);
const NEW_PARTITIONS: Type = Struct(&[
    (1, "Database", Text),
    (2, "Table", Text),
    (3, "Partitions", List(&PARTITION)),
    (4, "IfNotExists", Bool),
    (5, "NeedResult", Bool),
]);
const LOCK_COMPONENT: Type =
    Struct(&[(1, "Type", I32), (2, "Level", I32), (3, "Database", Text), (4, "Table", Text)]);
const LOCK_REQUEST: Type = Struct(&[
    (1, "Components", List(&LOCK_COMPONENT)),
    (3, "User", Text),
    (4, "Host", Text),
    (5, "Agent", Text),
]);
const LOCK_ID: Type = Struct(&[(1, "Id", I64)]);
const LOCK_STATE: Type = Struct(&[(1, "Id", I64), (2, "State", I32)]);
const LOCKED_TABLE: Type = Struct(&[(1, "Database", Text), (2, "Table", Text)]);
const SHOWN_LOCK: Type = Struct(&[(1, "Id", I64), (5, "State", I32), (13, "Agent", Text)]);
const SHOWN_LOCKS: Type = Struct(&[(1, "Locks", List(&SHOWN_LOCK))]);

pub const SET_USER: Method = Method::new("set_ugi", &[Text, TEXTS]).returns(TEXTS);
pub const GET_DELEGATION_TOKEN: Method = Method::new("get_delegation_token", &[Text, Text]).returns(Text);
pub const GET_DATABASES: Method = Method::new("get_all_databases", &[]).returns(TEXTS);
pub const GET_DATABASE: Method = Method::new("get_database", &[Text]).returns(DATABASE).not_found(1);
pub const CREATE_DATABASE: Method = Method::new("create_database", &[DATABASE]).exists(1);
pub const ALTER_DATABASE: Method = Method::new("alter_database", &[Text, DATABASE]);
pub const DROP_DATABASE: Method = Method::new("drop_database", &[Text, Bool, Bool]).not_found(1);

pub const GET_TABLES: Method = Method::new("get_all_tables", &[Text]).returns(TEXTS);
/// Hive 4.0.1 has no `get_table`.
pub const GET_TABLE: Method =
    Method::new("get_table_req", &[TABLE_REQUEST]).returns(TABLE_RESULT).not_found(2);
pub const CREATE_TABLE: Method = Method::new("create_table", &[TABLE]).exists(1);
pub const ALTER_TABLE: Method =
    Method::new("alter_table_with_environment_context", &[Text, Text, TABLE, CONTEXT]);
pub const DROP_TABLE: Method = Method::new("drop_table", &[Text, Text, Bool]).not_found(1);

pub const GET_PARTITION_NAMES: Method = Method::new("get_partition_names", &[Text, Text, I16]).returns(TEXTS);
pub const GET_PARTITIONS: Method =
    Method::new("get_partitions_by_names", &[Text, Text, TEXTS]).returns(List(&PARTITION));
pub const ADD_PARTITIONS: Method = Method::new("add_partitions_req", &[NEW_PARTITIONS]);
pub const ALTER_PARTITIONS: Method = Method::new("alter_partitions", &[Text, Text, List(&PARTITION)]);
pub const DROP_PARTITION: Method =
    Method::new("drop_partition", &[Text, Text, TEXTS, Bool]).returns(Bool).not_found(1);

pub const LOCK: Method = Method::new("lock", &[LOCK_REQUEST]).returns(LOCK_STATE);
pub const CHECK_LOCK: Method = Method::new("check_lock", &[LOCK_ID]).returns(LOCK_STATE);
pub const UNLOCK: Method = Method::new("unlock", &[LOCK_ID]).not_found(1);
pub const HEARTBEAT: Method = Method::new("heartbeat", &[LOCK_ID]);
pub const SHOW_LOCKS: Method = Method::new("show_locks", &[LOCKED_TABLE]).returns(SHOWN_LOCKS);
