// Asks a master what a BI tool asks, through Spark's own JDBC driver. tests/pyspark/README.md has the command.

import java.math.BigDecimal;
import java.sql.*;
import java.util.*;

public class JdbcCheck {
    static void check(String what, Object found, Object expected) {
        if (!Objects.equals(found, expected)) throw new AssertionError(what + ": " + found + ", expected " + expected);
        System.out.println("ok " + what);
    }

    static List<Object> column(ResultSet rows, String name) throws SQLException {
        List<Object> values = new ArrayList<>();
        while (rows.next()) values.add(rows.getObject(name));
        return values;
    }

    public static void main(String[] arguments) throws Exception {
        try (Connection connection = DriverManager.getConnection(arguments[0]);
             Statement statement = connection.createStatement()) {
            statement.execute("CREATE DATABASE jdbc_check");
            try {
                statement.execute("CREATE TABLE jdbc_check.t USING parquet AS SELECT id, 1.50 AS price, DATE'2026-12-24' AS day FROM range(3)");
                ResultSet rows = statement.executeQuery("SELECT count(*) AS n, sum(price) AS total, max(day) AS day, NULL AS none FROM jdbc_check.t");
                check("names", rows.getMetaData().getColumnLabel(2), "total");
                rows.next();
                check("values", Arrays.asList(rows.getLong(1), rows.getBigDecimal(2), rows.getDate(3).toString(), rows.getObject(4)),
                    Arrays.asList(3L, new BigDecimal("4.50"), "2026-12-24", null));
                check("many rows", column(statement.executeQuery("SELECT id FROM range(100000)"), "id").size(), 100000);
                DatabaseMetaData about = connection.getMetaData();
                check("catalogs", column(about.getCatalogs(), "TABLE_CAT"), List.of("spark_catalog"));
                check("schemas", column(about.getSchemas(null, "jdbc%"), "TABLE_SCHEM"), List.of("jdbc_check"));
                check("tables", column(about.getTables(null, "jdbc_check", "%", null), "TABLE_NAME"), List.of("t"));
                check("columns", column(about.getColumns(null, "jdbc_check", "t", "%"), "COLUMN_NAME"), List.of("id", "price", "day"));
                check("keywords", about.getSQLKeywords().contains("PIVOT"), true);
                String error = "";
                try {
                    statement.executeQuery("SELECT idd FROM jdbc_check.t");
                } catch (Exception raised) {
                    error = raised.getMessage();
                }
                check("errors", error.contains("UNRESOLVED_COLUMN"), true);
            } finally {
                statement.execute("DROP DATABASE jdbc_check CASCADE");
            }
        }
    }
}
