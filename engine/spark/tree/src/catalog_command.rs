//! The calls of `spark.catalog`, and the statements about names: `SHOW`, `DESCRIBE`, partitions.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CatalogCommand {
    AddPartition,
    AnalyzeTable,
    AnalyzeTables,
    CacheTable,
    ClearCache,
    CreateDatabase,
    CreateTable,
    CreateTableLike,
    CurrentCatalog,
    CurrentDatabase,
    DatabaseExists,
    DescribeColumn,
    DescribeDatabase,
    DescribeDetail,
    DescribeFunction,
    DescribeHistory,
    DescribeJson,
    DescribeQuery,
    DescribeTable,
    DropDatabase,
    DropFunction,
    DropGlobalTempView,
    DropPartition,
    DropTable,
    DropTempView,
    DropView,
    FunctionExists,
    GetCreateTableString,
    GetDatabase,
    GetFunction,
    GetTable,
    GetTableProperties,
    Grant,
    IsCached,
    IsDeltaTable,
    ListCatalogs,
    ListColumns,
    ListDatabases,
    ListFunctions,
    ListPartitions,
    ListTables,
    ListViews,
    RecoverPartitions,
    RefreshByPath,
    RefreshFunction,
    RefreshTable,
    Revoke,
    SetCurrentCatalog,
    SetCurrentDatabase,
    SetOwner,
    ShowCatalogs,
    ShowColumns,
    ShowCreateTable,
    ShowCurrentNamespace,
    ShowDatabases,
    ShowDroppedTables,
    ShowFunctions,
    ShowGrants,
    ShowPartitions,
    ShowTableExtended,
    ShowTableStats,
    ShowTables,
    ShowTblProperties,
    ShowViews,
    SqlKeywords,
    TableExists,
    TruncatePartition,
    TruncateTable,
    UncacheTable,
    UndropTable,
}

impl CatalogCommand {
    pub fn is_show_or_describe(self) -> bool {
        matches!(
            self,
            Self::DescribeColumn
                | Self::DescribeDatabase
                | Self::DescribeDetail
                | Self::DescribeFunction
                | Self::DescribeHistory
                | Self::DescribeJson
                | Self::DescribeQuery
                | Self::DescribeTable
                | Self::ShowCatalogs
                | Self::ShowColumns
                | Self::ShowCreateTable
                | Self::ShowCurrentNamespace
                | Self::ShowDatabases
                | Self::ShowDroppedTables
                | Self::ShowFunctions
                | Self::ShowGrants
                | Self::ShowPartitions
                | Self::ShowTableExtended
                | Self::ShowTableStats
                | Self::ShowTables
                | Self::ShowTblProperties
                | Self::ShowViews
        )
    }

    pub fn is_about_partitions(self) -> bool {
        matches!(
            self,
            Self::AddPartition
                | Self::DropPartition
                | Self::TruncatePartition
                | Self::ShowPartitions
                | Self::ListPartitions
        )
    }
}
