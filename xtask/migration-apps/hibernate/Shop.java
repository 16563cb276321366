import io.github.lamportseq.IdClient;
import jakarta.persistence.Entity;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.Id;
import jakarta.persistence.JoinColumn;
import jakarta.persistence.ManyToOne;
import jakarta.persistence.MappedSuperclass;
import jakarta.persistence.SequenceGenerator;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Scanner;
import java.util.function.Function;
import java.util.logging.LogManager;
import org.hibernate.Session;
import org.hibernate.SessionFactory;
import org.hibernate.annotations.IdGeneratorType;
import org.hibernate.cfg.Configuration;
import org.hibernate.engine.spi.SharedSessionContractImplementor;
import org.hibernate.id.IdentifierGenerator;

/**
 * Two releases of a Hibernate application whose tables share one pooled sequence.
 *
 * <p>It follows the protocol in {@code application.py}.
 */
public final class Shop {
    private Shop() {}

    /** The old release, in which Hibernate generates IDs. */
    static final class Old {
        @MappedSuperclass
        @SequenceGenerator(name = "ids", sequenceName = "hibernate_sequence", allocationSize = 50)
        static class Row {
            @Id
            @GeneratedValue(generator = "ids")
            Long id;
        }

        @Entity(name = "customer")
        static class Customer extends Row {}

        @Entity(name = "purchase")
        static class Purchase extends Row {
            @ManyToOne @JoinColumn Customer customer;
        }

        static String sell(Session session) {
            Customer customer = new Customer();
            Purchase purchase = new Purchase();
            purchase.customer = customer;
            List.of(customer, purchase).forEach(session::persist);
            return customer.id + " " + purchase.id;
        }
    }

    @IdGeneratorType(Generator.class)
    @Retention(RetentionPolicy.RUNTIME)
    @interface LseqId {
        String value();
    }

    /**
     * The generator from the manual of version 0.1.3, which must keep working.
     *
     * @param sequence the key's annotation
     */
    public record Generator(LseqId sequence) implements IdentifierGenerator {
        @Override
        public Object generate(SharedSessionContractImplementor session, Object entity) {
            IdClient ids = (IdClient) session.getFactory().getProperties().get("lseq.client");
            return ids.bufferedSequence(sequence.value()).nextId();
        }
    }

    /** The new release, which takes IDs from the target. */
    static final class New {
        @MappedSuperclass
        static class Row {
            @Id
            @LseqId("hibernate_sequence")
            Long id;
        }

        @Entity(name = "customer")
        static class Customer extends Row {}

        @Entity(name = "purchase")
        static class Purchase extends Row {
            @ManyToOne @JoinColumn Customer customer;
        }

        static String sell(Session session) {
            Customer customer = new Customer();
            Purchase purchase = new Purchase();
            purchase.customer = customer;
            List.of(customer, purchase).forEach(session::persist);
            return customer.id + " " + purchase.id;
        }
    }

    /**
     * Runs one release until standard input ends.
     *
     * @param arguments {@code install}, {@code old} or {@code new}
     * @throws InterruptedException never
     */
    public static void main(String[] arguments) throws InterruptedException {
        LogManager.getLogManager().reset();
        Configuration configuration = database(URI.create(System.getenv("DATABASE_URL")));
        Function<Session, String> sell;
        if (arguments[0].equals("new")) {
            IdClient.Builder client = IdClient.builder(System.getenv("LSEQ_URL"));
            client.timeout(Duration.ofMinutes(1));
            configuration.getProperties().put("lseq.client", client.build());
            configuration.addAnnotatedClasses(New.Customer.class, New.Purchase.class);
            sell = New::sell;
        } else {
            configuration.addAnnotatedClasses(Old.Customer.class, Old.Purchase.class);
            sell = Old::sell;
        }
        try (SessionFactory sessions = configuration.buildSessionFactory()) {
            if (arguments[0].equals("install")) {
                sessions.getSchemaManager().create(false);
                return;
            }
            Thread input = new Thread(() -> new Scanner(System.in).hasNext());
            input.start();
            while (input.isAlive()) {
                try {
                    System.out.println(sessions.fromTransaction(sell));
                } catch (RuntimeException error) {
                    System.out.println("error " + error.toString().replace('\n', ' '));
                }
                input.join(20);
            }
        }
    }

    private static Configuration database(URI url) {
        String[] credentials = url.getUserInfo().split(":", 2);
        String jdbc = "jdbc:postgresql://" + url.getHost() + ":" + url.getPort() + url.getPath();
        return new Configuration().setJdbcUrl(jdbc).setCredentials(credentials[0], credentials[1]);
    }
}
