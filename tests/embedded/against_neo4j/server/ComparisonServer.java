import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.neo4j.configuration.GraphDatabaseSettings;
import org.neo4j.configuration.connectors.BoltConnector;
import org.neo4j.configuration.connectors.HttpConnector;
import org.neo4j.configuration.helpers.SocketAddress;
import org.neo4j.dbms.api.DatabaseManagementService;
import org.neo4j.dbms.api.DatabaseManagementServiceBuilder;

/**
 * Runs Neo4j Community with a Bolt connector on a loopback port.
 *
 * <p>Arguments: a data directory, and the port. The program prints "ready" when clients can connect, and
 * ends when its standard input is closed, so it never outlives the test that started it. The system
 * property pageCacheMiB sets the size of the page cache, and plugins the directory of APOC. With
 * the property password, clients must log in as neo4j with it. With httpPort, the server also serves HTTP.
 */
public final class ComparisonServer {
    public static void main(String[] arguments) throws Exception {
        Path directory = Path.of(arguments[0]);
        int port = Integer.parseInt(arguments[1]);
        String password = System.getProperty("password");
        System.setProperty("apoc.import.file.enabled", "true");
        SocketAddress http = new SocketAddress("127.0.0.1", Integer.getInteger("httpPort", 0));
        DatabaseManagementService service = new DatabaseManagementServiceBuilder(directory)
                .setConfig(BoltConnector.enabled, true)
                .setConfig(BoltConnector.listen_address, new SocketAddress("127.0.0.1", port))
                .setConfig(BoltConnector.advertised_address, new SocketAddress("127.0.0.1", port))
                .setConfig(HttpConnector.enabled, http.getPort() != 0)
                .setConfig(HttpConnector.listen_address, http)
                .setConfig(HttpConnector.advertised_address, http)
                .setConfig(GraphDatabaseSettings.auth_enabled, password != null)
                .setConfig(GraphDatabaseSettings.transaction_timeout, Duration.ofMinutes(5))
                .setConfig(GraphDatabaseSettings.transaction_monitor_check_interval, Duration.ofMillis(100))
                .setConfig(GraphDatabaseSettings.pagecache_memory, Long.getLong("pageCacheMiB", 64) * 1024 * 1024)
                .setConfig(GraphDatabaseSettings.plugin_dir, Path.of(System.getProperty("plugins")))
                .setConfig(GraphDatabaseSettings.procedure_unrestricted, List.of("apoc.*", "gds.*"))
                .build();
        service.database("neo4j").isAvailable(60_000);
        if (password != null) {
            service.database("system").executeTransactionally(
                    "ALTER USER neo4j SET PASSWORD $password CHANGE NOT REQUIRED", Map.of("password", password));
        }
        System.out.println("ready");
        System.out.flush();
        while (System.in.read() >= 0) {
            // Anything sent is ignored; the end of the input ends the server.
        }
        service.shutdown();
    }
}
