import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.Date;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Timestamp;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import org.neo4j.bolt.connection.exception.BoltFailureException;

/** Neo4j's JDBC driver: statements, batches, transactions, and the metadata that database tools read. */
public final class UseJdbc {
    public static void main(String[] arguments) throws Exception {
        // By default the driver waits one second for a connection, which is too short on a busy machine.
        String url = "jdbc:" + System.getenv("NEO4J_URI") + "?timeout=60000";
        try (Connection connection =
                DriverManager.getConnection(url, System.getenv("NEO4J_USER"), System.getenv("NEO4J_PASSWORD"))) {
            write(connection);
            read(connection);
            transactions(connection);
            describeServer(connection.getMetaData());
            describeGraph(connection.getMetaData());
        }
    }

    static void write(Connection connection) throws IOException {
        step("the connection is valid", () -> connection.isValid(10));
        step("make a schema", () -> List.of(
                update(connection, "CREATE CONSTRAINT person FOR (p:Person) REQUIRE p.name IS UNIQUE"),
                update(connection, "CREATE INDEX title FOR (m:Movie) ON (m.title)")));
        step("a prepared statement", () -> {
            PreparedStatement statement = connection.prepareStatement(
                    "CREATE (:Movie {title: ?, year: ?, rating: ?, seen: ?, released: ?, added: ?})");
            statement.setString(1, "The Matrix");
            statement.setInt(2, 1999);
            statement.setDouble(3, 8.7);
            statement.setBoolean(4, true);
            statement.setDate(5, Date.valueOf("1999-03-31"));
            statement.setTimestamp(6, Timestamp.valueOf("2024-01-02 03:04:05"));
            return statement.executeUpdate();
        });
        step("a batch", () -> {
            PreparedStatement statement = connection.prepareStatement(
                    "MATCH (m:Movie) CREATE (:Person {name: ?})-[:ACTED_IN {role: ?}]->(m)");
            for (String name : List.of("Keanu", "Carrie", "Hugo")) {
                statement.setString(1, name);
                statement.setString(2, "role of " + name);
                statement.addBatch();
            }
            return Arrays.toString(statement.executeBatch());
        });
    }

    static void read(Connection connection) throws IOException {
        step("values and their types", () -> {
            ResultSet result = connection.createStatement().executeQuery(
                    "MATCH (m:Movie) RETURN m.title, m.year, m.rating, m.seen, m.released, m.added, [1, 2] AS list");
            result.next();
            List<String> columns = new ArrayList<>();
            for (int i = 1; i <= result.getMetaData().getColumnCount(); i++) {
                columns.add(result.getMetaData().getColumnTypeName(i) + " " + result.getObject(i));
            }
            result.close();
            return columns;
        });
        step("many rows in small portions", () -> {
            Statement statement = connection.createStatement();
            statement.setFetchSize(7);
            return rows(statement.executeQuery("UNWIND range(1, 100) AS i RETURN i"));
        });
        step("a procedure by a callable statement", () -> rows(connection.prepareCall("{call db.labels()}").executeQuery()));
    }

    static void transactions(Connection connection) throws IOException {
        step("commit and roll back", () -> {
            connection.setAutoCommit(false);
            update(connection, "CREATE (:Person {name: 'Kept'})");
            connection.commit();
            update(connection, "CREATE (:Person {name: 'Dropped'})");
            connection.rollback();
            connection.setAutoCommit(true);
            return rows(connection.createStatement().executeQuery("MATCH (p:Person) RETURN p.name"));
        });
        step("a violated constraint", () -> code(rejection(connection, "CREATE (:Person {name: 'Keanu'})")));
        step("a syntax error", () -> code(rejection(connection, "CREATE (")));
        step("the SQLSTATE of a syntax error", () -> rejection(connection, "CREATE (").getSQLState());
        step("a connection that only reads", () -> {
            connection.setReadOnly(true);
            try {
                return code(rejection(connection, "CREATE (:Intruder)"));
            } finally {
                connection.setReadOnly(false);
            }
        });
    }

    static void describeServer(DatabaseMetaData data) throws IOException {
        step("the version", () -> data.getDatabaseMajorVersion() + "." + data.getDatabaseMinorVersion());
        step("the name of the product", () -> data.getDatabaseProductName().startsWith("Neo4j"));
        step("the user", data::getUserName);
        step("whether it only reads", data::isReadOnly);
        step("the limit of connections", () -> data.getMaxConnections() >= 0);
        step("whether all procedures are callable", data::allProceduresAreCallable);
        // The driver reads SHOW DATABASES, which has a row for each replica of a database in a cluster.
        step("catalogs", () -> rows(data.getCatalogs()).stream().distinct().toList());
        step("schemas", () -> rows(data.getSchemas()));
        step("a procedure", () -> rows(data.getProcedures(null, null, "db.labels"), "PROCEDURE_NAME", "PROCEDURE_TYPE"));
        step("the columns of a procedure", () -> rows(
                data.getProcedureColumns(null, null, "db.index.fulltext.queryNodes", null),
                "COLUMN_NAME", "COLUMN_TYPE", "DATA_TYPE", "ORDINAL_POSITION"));
        step("a function", () -> rows(data.getFunctions(null, null, "toUpper"), "FUNCTION_NAME", "FUNCTION_TYPE"));
        step("the columns of a function", () -> rows(
                data.getFunctionColumns(null, null, "atan2", null), "COLUMN_NAME", "COLUMN_TYPE", "DATA_TYPE"));
    }

    static void describeGraph(DatabaseMetaData data) throws IOException {
        step("tables", () -> rows(data.getTables(null, null, null, null)));
        for (String table : List.of("Movie", "Person", "Person_ACTED_IN_Movie")) {
            step("columns of " + table, () -> rows(
                    data.getColumns(null, null, table, null), "COLUMN_NAME", "DATA_TYPE", "TYPE_NAME", "IS_NULLABLE"));
            step("primary keys of " + table, () -> rows(data.getPrimaryKeys(null, null, table)));
            step("indexes of " + table, () -> rows(data.getIndexInfo(null, null, table, false, false)));
        }
    }

    static int update(Connection connection, String text) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.executeUpdate(text);
        }
    }

    /** Neo4j's code of an error. */
    static String code(Throwable error) {
        return error instanceof BoltFailureException failure ? failure.code() : code(error.getCause());
    }

    static SQLException rejection(Connection connection, String text) {
        try {
            update(connection, text);
        } catch (SQLException error) {
            return error;
        }
        throw new IllegalStateException("expected an error");
    }

    /** The sorted rows, with the named columns or else with all. */
    static List<String> rows(ResultSet result, String... columns) throws SQLException {
        List<String> rows = new ArrayList<>();
        try (result) {
            while (result.next()) {
                List<Object> row = new ArrayList<>();
                for (String column : columns) {
                    row.add(result.getObject(column));
                }
                for (int i = 1; columns.length == 0 && i <= result.getMetaData().getColumnCount(); i++) {
                    row.add(result.getObject(i));
                }
                rows.add(row.toString());
            }
        }
        return rows.stream().sorted().toList();
    }

    static void step(String name, Callable<Object> action) throws IOException {
        String outcome;
        try {
            outcome = "\"result\": " + quoted(action.call());
        } catch (Exception error) {
            error.printStackTrace();
            outcome = "\"error\": " + quoted(error);
        }
        String line = "{\"step\": " + quoted(name) + ", " + outcome + "}\n";
        Files.writeString(Path.of("steps.jsonl"), line, StandardOpenOption.APPEND);
    }

    static String quoted(Object value) {
        return '"' + String.valueOf(value).replace("\\", "\\\\").replace("\"", "\\\"").replaceAll("\\p{Cntrl}", " ") + '"';
    }
}
