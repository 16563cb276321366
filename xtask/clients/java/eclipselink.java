// org.eclipse.persistence.jpa postgresql: built-in sequence generator, 50 IDs at a time
import jakarta.persistence.*;
import org.eclipse.persistence.jpa.PersistenceProvider;

class Main {
    public static void main(String[] arguments) {
        PersistenceConfiguration configuration = new PersistenceConfiguration("ids")
                .property("jakarta.persistence.jdbc.url", "jdbc:postgresql://127.0.0.1:7432/ids")
                .property("eclipselink.logging.level", "OFF")
                .managedClass(Fifty.class);
        try (EntityManagerFactory ids = new PersistenceProvider().createEntityManagerFactory(configuration);
                EntityManager manager = ids.createEntityManager()) {
            // The ID is assigned before the row is flushed, so no table is needed.
            for (int i = 0; i < 120; i++) {
                Fifty fifty = new Fifty();
                manager.persist(fifty);
                System.out.println(fifty.id);
            }
        }
    }
}

@Entity
class Fifty {
    @Id
    @GeneratedValue(generator = "fifty")
    @SequenceGenerator(name = "fifty", sequenceName = "orders_seq", allocationSize = 50)
    Long id;
}
