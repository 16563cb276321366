package shop;

import jakarta.persistence.EntityManager;
import java.util.Scanner;
import org.springframework.batch.core.job.JobExecutionException;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.transaction.support.TransactionTemplate;

/** Stores rows until standard input ends, following the protocol in {@code application.py}. */
@SpringBootApplication
public class Shop {
    static String sell(EntityManager entities) {
        Customer customer = new Customer();
        Invoice invoice = new Invoice();
        entities.persist(customer);
        entities.persist(invoice);
        entities.flush();
        return customer.id + " " + invoice.id;
    }

    public static void main(String[] arguments) throws InterruptedException {
        try (var context = SpringApplication.run(Shop.class)) {
            EntityManager entities = context.getBean(EntityManager.class);
            TransactionTemplate transaction = context.getBean(TransactionTemplate.class);
            Thread input = new Thread(() -> new Scanner(System.in).hasNext());
            input.start();
            for (int sale = 0; input.isAlive(); sale++) {
                try {
                    if (sale % 10 == 0) {
                        context.getBean(Reports.class).run();
                    }
                    System.out.println(transaction.<String>execute(status -> sell(entities)));
                } catch (JobExecutionException | RuntimeException error) {
                    report(error);
                }
                input.join(20);
            }
        } catch (RuntimeException startup) {
            report(startup);
        }
    }

    private static void report(Exception error) {
        System.out.println("error " + error.toString().replace('\n', ' '));
    }
}
