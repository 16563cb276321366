// postgresql: 10 IDs with a prepared statement, which switches to the binary format
import java.sql.*;

class Main {
    public static void main(String[] arguments) throws Exception {
        try (Connection ids = DriverManager.getConnection("jdbc:postgresql://127.0.0.1:7432/ids");
                PreparedStatement next = ids.prepareStatement("SELECT nextval(?)")) {
            next.setString(1, "orders");
            for (int i = 0; i < 10; i++) {
                ResultSet rows = next.executeQuery();
                rows.next();
                System.out.println(rows.getLong(1));
            }
        }
    }
}
