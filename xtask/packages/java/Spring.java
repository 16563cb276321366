import io.github.lamportseq.IdClient;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;

/** Prints one ID from the client that the starter configures. */
@EnableAutoConfiguration
final class Spring {
    public static void main(String[] arguments) {
        try (var context = SpringApplication.run(Spring.class, arguments)) {
            System.out.println(context.getBean(IdClient.class).sequence("orders").nextId());
        }
    }
}
