// hibernate-core postgresql: built-in sequence generators, one ID at a time and 50 at a time
import jakarta.persistence.*;
import org.hibernate.SessionFactory;
import org.hibernate.cfg.Configuration;

class Main {
    public static void main(String[] arguments) {
        Configuration configuration = new Configuration().addAnnotatedClasses(One.class, Fifty.class);
        configuration.setProperty("hibernate.connection.url", "jdbc:postgresql://127.0.0.1:7432/ids");
        try (SessionFactory ids = configuration.buildSessionFactory()) {
            // The ID is assigned before the row is flushed, so no table is needed.
            ids.inSession(session -> {
                for (int i = 0; i < 120; i++) {
                    One one = new One();
                    Fifty fifty = new Fifty();
                    session.persist(one);
                    session.persist(fifty);
                    System.out.println(one.id + "\n" + fifty.id);
                }
            });
        }
    }
}

@Entity
class One {
    @Id
    @GeneratedValue(generator = "one")
    @SequenceGenerator(name = "one", sequenceName = "orders", allocationSize = 1)
    Long id;
}

@Entity
class Fifty {
    @Id
    @GeneratedValue(generator = "fifty")
    @SequenceGenerator(name = "fifty", sequenceName = "orders_seq", allocationSize = 50)
    Long id;
}
