// org.eclipse.persistence.jpa postgresql: 120 rows stored in H2, with IDs from a block view
import jakarta.persistence.*;
import org.eclipse.persistence.jpa.PersistenceProvider;
import org.eclipse.persistence.platform.database.PostgreSQLPlatform;
import org.eclipse.persistence.queries.ValueReadQuery;
import org.eclipse.persistence.sequencing.*;
import org.eclipse.persistence.sessions.*;
import redis.clients.jedis.Jedis;

class Main {
    public static void main(String[] arguments) {
        try (Jedis cache = new Jedis("127.0.0.1", 6379)) {
            cache.set("page", "cached");
        }
        PersistenceConfiguration configuration = new PersistenceConfiguration("application")
                .property("jakarta.persistence.jdbc.url",
                        "jdbc:h2:mem:rows;INIT=CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY)")
                .property("eclipselink.session.customizer", new IdServer())
                .property("eclipselink.logging.level", "OFF")
                .managedClass(Order.class);
        try (EntityManagerFactory rows = new PersistenceProvider().createEntityManagerFactory(configuration);
                EntityManager manager = rows.createEntityManager()) {
            manager.getTransaction().begin();
            for (int i = 0; i < 120; i++) manager.persist(new Order());
            manager.getTransaction().commit();
            for (Object id : manager.createNativeQuery("SELECT id FROM orders").getResultList()) System.out.println(id);
        }
    }
}

EXAMPLE SessionCustomizer
