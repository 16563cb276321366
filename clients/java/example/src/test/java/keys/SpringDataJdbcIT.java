package keys;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.annotation.LseqId;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.boot.autoconfigure.AutoConfigurationPackages;
import org.springframework.boot.test.context.FilteredClassLoader;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.ComponentScan.Filter;
import org.springframework.context.annotation.FilterType;
import org.springframework.data.annotation.Id;
import org.springframework.data.jdbc.repository.config.AbstractJdbcConfiguration;
import org.springframework.data.jdbc.repository.config.EnableJdbcRepositories;
import org.springframework.data.relational.core.mapping.event.BeforeConvertCallback;
import org.springframework.data.repository.CrudRepository;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.core.namedparam.NamedParameterJdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** Tests the starter with Spring Data JDBC, which ignores {@code @LseqId}. */
class SpringDataJdbcIT extends WithServer {
    record Annotated(@Id @LseqId Long id, String item) {}

    interface AnnotatedRows extends CrudRepository<Annotated, Long> {}

    @EnableJdbcRepositories(
            considerNestedRepositories = true,
            includeFilters =
                    @Filter(type = FilterType.ASSIGNABLE_TYPE, value = AnnotatedRows.class))
    static class WithAnnotation extends AbstractJdbcConfiguration {}

    public record Refund(@Id Long id, long cents) {}

    public interface Refunds extends CrudRepository<Refund, Long> {}

    @EnableJdbcRepositories(
            considerNestedRepositories = true,
            includeFilters = @Filter(type = FilterType.ASSIGNABLE_TYPE, value = Refunds.class))
    static class WithCallback extends AbstractJdbcConfiguration {
        @Bean
        BeforeConvertCallback<Refund> refundIds(IdClient ids) {
            return refund -> refund.id() != null
                    ? refund
                    : new Refund(ids.bufferedSequence("refund").nextId(), refund.cents());
        }
    }

    private static final String REFUSAL =
            "[ignored] @LseqId has no effect on keys.SpringDataJdbcIT$Annotated.id";

    private final DriverManagerDataSource database =
            new DriverManagerDataSource("jdbc:h2:mem:" + UUID.randomUUID() + ";DB_CLOSE_DELAY=-1");
    private final JdbcTemplate sql = new JdbcTemplate(database);

    @BeforeEach
    void createTables() {
        sql.execute("CREATE TABLE annotated (id bigint AUTO_INCREMENT PRIMARY KEY, item text)");
        sql.execute("CREATE TABLE refund (id bigint PRIMARY KEY, cents bigint)");
    }

    private ApplicationContextRunner applicationWith(Class<?> configuration) {
        return application()
                .withBean(NamedParameterJdbcTemplate.class, sql)
                .withBean("transactionManager", DataSourceTransactionManager.class, database)
                .withUserConfiguration(configuration);
    }

    @Test
    void theAnnotationPreventsStartup() throws IOException {
        store.run("create", "annotated", "--start", "5000");
        assertRefused(applicationWith(WithAnnotation.class), REFUSAL);
    }

    @Test
    void theAnnotationPreventsStartupIfOnlyATemplateSavesTheEntity() {
        var application = applicationWith(WithCallback.class)
                .withClassLoader(new FilteredClassLoader("org.springframework.data.cassandra"))
                .withInitializer(context ->
                        AutoConfigurationPackages.register(
                                (BeanDefinitionRegistry) context, "keys"));
        assertRefused(application, REFUSAL);
    }

    @Test
    void aCallbackTakesIdsFromTheClient() throws IOException {
        store.run("create", "refund", "--start", "5000");
        applicationWith(WithCallback.class).run(context -> {
            Refunds refunds = context.getBean(Refunds.class);
            refunds.save(refunds.save(new Refund(null, 100)));
        });
        assertEquals(List.of(5000L), sql.queryForList("SELECT id FROM refund", Long.class));
    }
}
