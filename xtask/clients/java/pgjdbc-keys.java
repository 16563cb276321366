// postgresql: an integer, a UUID and a date as keys, before and after the switch to binary
import java.sql.*;
import java.time.LocalDate;
import java.util.UUID;

class Main {
    static void next(Connection ids, String argument, Object key) throws SQLException {
        try (PreparedStatement next = ids.prepareStatement("SELECT nextval('tickets', " + argument + ")")) {
            for (int i = 0; i < 7; i++) {
                next.setObject(1, key);
                ResultSet rows = next.executeQuery();
                rows.next();
                System.out.println(rows.getLong(1));
            }
        }
    }

    public static void main(String[] arguments) throws Exception {
        UUID uuid = UUID.fromString("7c9e6679-7425-40de-944b-e07fc1f90ae7");
        LocalDate date = LocalDate.of(2027, 3, 1);
        try (Connection ids = DriverManager.getConnection("jdbc:postgresql://127.0.0.1:7432/ids")) {
            for (Object key : new Object[] {42, 42L, uuid, date}) next(ids, "?", key);
            next(ids, "?::bigint", 42);
            next(ids, "CAST(? AS uuid)", uuid.toString().toUpperCase());
            next(ids, "?::date", date);
            next(ids, "?::date", Date.valueOf(date));
            next(ids, "?::date", Timestamp.valueOf(date.atTime(12, 0)));
            try {
                next(ids, "?", Date.valueOf(date));
            } catch (SQLException error) {
                if (!error.getMessage().contains("$1::date")) throw error;
            }
        }
    }
}
