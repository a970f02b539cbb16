import java.sql.SQLException;
import java.sql.Types;
import org.apache.spark.sql.jdbc.JdbcDialect;
import org.apache.spark.sql.types.DataType;
import org.apache.spark.sql.types.DataTypes;
import org.apache.spark.sql.types.MetadataBuilder;
import scala.Option;

/** For record.py. Spark has no dialect for SQLite, and without one it cannot even tell that a table is missing. */
public class SqliteDialect extends JdbcDialect {
    @Override
    public boolean canHandle(String url) {
        return url.startsWith("jdbc:sqlite:");
    }

    @Override
    public boolean isObjectNotFoundException(SQLException error) {
        return error.getMessage().contains("no such table");
    }

    @Override
    public String getTruncateQuery(String table, Option<Object> cascade) {
        return "DELETE FROM " + table;
    }

    /** The driver calls BIGINT unsigned, which would make it a decimal. TEXT has no length. */
    @Override
    public Option<DataType> getCatalystType(int type, String name, int size, MetadataBuilder metadata) {
        if (name.equals("BIGINT")) {
            return Option.apply(DataTypes.LongType);
        }
        return Option.apply(type == Types.VARCHAR ? DataTypes.StringType : null);
    }
}
