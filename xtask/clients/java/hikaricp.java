// HikariCP postgresql: 10 IDs, each on a pooled connection in a read-only transaction
import com.zaxxer.hikari.*;
import java.sql.*;

class Main {
    public static void main(String[] arguments) throws Exception {
        HikariConfig config = new HikariConfig();
        config.setJdbcUrl("jdbc:postgresql://127.0.0.1:7432/ids");
        config.setReadOnly(true);
        config.setAutoCommit(false);
        try (HikariDataSource ids = new HikariDataSource(config)) {
            for (int i = 0; i < 10; i++) {
                try (Connection connection = ids.getConnection();
                        ResultSet rows = connection.createStatement().executeQuery("SELECT nextval('orders')")) {
                    rows.next();
                    System.out.println(rows.getLong(1));
                    connection.commit();
                }
            }
        }
    }
}
