package keys;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.datastax.oss.driver.api.core.CqlSession;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.annotation.LseqId;
import io.github.lamportseq.testing.TestStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.data.annotation.Id;
import org.springframework.data.cassandra.core.CassandraTemplate;
import org.springframework.data.cassandra.core.mapping.Table;
import shop.Databases;

/** Tests an application that creates its own table and sequence. */
@ExtendWith(Databases.class)
class CreationIT {
    @Table("refund")
    record Refund(@Id @LseqId Long id, long cents) {}

    static class Deployment {
        @Bean
        InitializingBean refundSchema(CqlSession cql, IdClient ids) {
            return () -> {
                cql.execute(
                        "CREATE TABLE IF NOT EXISTS refund (id bigint PRIMARY KEY, cents bigint)");
                ids.createIfMissing("refund");
            };
        }

        @Bean(destroyMethod = "")
        CqlSession session() {
            return Databases.session();
        }

        @Bean
        CassandraTemplate template(CqlSession session) {
            var template = new CassandraTemplate(session);
            template.getConverter().getMappingContext().getRequiredPersistentEntity(Refund.class);
            return template;
        }
    }

    @Test
    void twentyInstancesAddTheSequenceInOneDeployment(@TempDir Path directory) throws Exception {
        // Cassandra does not support creating one table from several clients at once.
        Databases.createTable("refund", "id bigint PRIMARY KEY, cents bigint");
        Path password = Files.writeString(directory.resolve("password"), "secret");

        try (var store = new TestStore(directory, Databases.storeUrl());
                var instances = Executors.newCachedThreadPool()) {
            store.run("init", "--timeout", "5m");
            String url = store.serve(
                    "--allow-create", "--wait", "1m", "--password-file", password.toString()).url();
            var application = WithServer.application()
                    .withPropertyValues("lseq.urls=" + url)
                    .withUserConfiguration(Deployment.class);

            Set<Long> ids = ConcurrentHashMap.newKeySet();
            Callable<Object> deploy = () -> application.run(context -> {
                var cassandra = context.getBean(CassandraTemplate.class);
                ids.add(cassandra.insert(new Refund(null, 100)).id());
            });
            for (Future<Object> instance : instances.invokeAll(Collections.nCopies(20, deploy))) {
                instance.get();
            }
            assertEquals(20, ids.size());
        }
    }
}
