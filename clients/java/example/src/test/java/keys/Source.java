package keys;

import io.github.lamportseq.testing.TestStore;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

/** A new SQL database on a test server, which is dropped on closing. */
final class Source implements AutoCloseable {
    private final String name = "java_" + UUID.randomUUID().toString().substring(24);
    private final List<String> cleanup = new ArrayList<>();
    private final SingleConnectionDataSource owner;
    private final Map<String, String> environment;
    private SingleConnectionDataSource application;
    private JdbcTemplate server;

    /** The kind is POSTGRES, MYSQL, MARIADB or SQLITE. */
    Source(String kind, Path directory) {
        if (kind.equals("SQLITE")) {
            String url = "sqlite:" + directory.resolve(name);
            owner = new SingleConnectionDataSource("jdbc:" + url, true);
            environment = Map.of("LSEQ_SOURCE", url);
        } else {
            URI url = URI.create(TestStore.variable("LSEQ_TEST_" + kind));
            String[] user = (url.getUserInfo() + ":").split(":", -1);
            String address = url.getRawAuthority().replaceFirst(".*@", "");
            String driver = kind.equals("POSTGRES") ? "postgresql" : kind.toLowerCase(Locale.ROOT);
            String jdbc = "jdbc:" + driver + "://" + address;
            server = new JdbcTemplate(
                    new DriverManagerDataSource(jdbc + url.getPath(), user[0], user[1]));
            server.execute("CREATE DATABASE " + name);
            cleanup.add("DROP DATABASE " + name);
            owner = new SingleConnectionDataSource(jdbc + "/" + name, user[0], user[1], true);
            environment = Map.of(
                    "LSEQ_SOURCE", url.getScheme() + "://" + user[0] + "@" + address + "/" + name,
                    "LSEQ_SOURCE_PASSWORD", user[1]);
        }
        application = owner;
    }

    /** Returns the application's connection. */
    DataSource dataSource() {
        return application;
    }

    /** Returns the variables that select this source in {@code lseq migrate}. */
    Map<String, String> environment() {
        return environment;
    }

    void execute(String... statements) {
        Stream.of(statements).forEach(new JdbcTemplate(owner)::execute);
    }

    /** Gives the application a new user, with a grant such as {@code SELECT ON note}. */
    void restrictTo(String grant) {
        String password = UUID.randomUUID().toString();
        String keyword =
                owner.getUrl().startsWith("jdbc:postgresql") ? "PASSWORD" : "IDENTIFIED BY";
        execute("CREATE USER %s %s '%s'".formatted(name, keyword, password));
        cleanup.add("DROP USER " + name);
        execute("GRANT " + grant + " TO " + name);
        application = new SingleConnectionDataSource(owner.getUrl(), name, password, true);
    }

    @Override
    public void close() {
        application.destroy();
        owner.destroy();
        cleanup.forEach(statement -> server.execute(statement));
    }
}
