package io.github.lamportseq.spring;

import io.github.lamportseq.IdClient;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.data.cassandra.core.CassandraOperations;
import org.springframework.data.cassandra.core.ReactiveCassandraOperations;
import org.springframework.data.cassandra.core.mapping.event.ReactiveBeforeConvertCallback;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Registers the callbacks of Spring Data Cassandra. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(CassandraOperations.class)
final class CassandraConfiguration {
    @Bean
    CassandraKeys lseqCassandraKeys(
            ObjectProvider<IdClient> ids,
            ObjectProvider<Keyspace.Finder> finders,
            Declarations declarations,
            LseqProperties properties) {
        return new CassandraKeys(ids, finders, declarations, properties);
    }

    @Bean
    Keyspace.Finder lseqKeyspaces(ObjectProvider<CassandraOperations> templates) {
        return () -> templates.stream().map(template -> new Keyspace(
                template.getConverter().getMappingContext(),
                query -> template.getCqlOperations().query(query, Keyspace.ROW)));
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass({CassandraOperations.class, Mono.class})
    static final class Reactive {
        @Bean
        Keyspace.Finder lseqReactiveKeyspaces(
                ObjectProvider<ReactiveCassandraOperations> templates) {
            return () -> templates.stream().map(template -> new Keyspace(
                    template.getConverter().getMappingContext(),
                    query -> template.getReactiveCqlOperations()
                            .query(query, Keyspace.ROW).collectList().block()));
        }

        @Bean
        ReactiveBeforeConvertCallback<Object> lseqReactiveCassandraKeys(CassandraKeys keys) {
            return (entity, table) -> {
                Mono<Object> filled = Mono.fromSupplier(() -> keys.onBeforeConvert(entity, table));
                // An event loop must not block. Other entities stay on the caller's thread, so
                // that a fixed key is known before the next entity of a `saveAll` takes an ID.
                return keys.mayBlock(entity)
                        ? filled.subscribeOn(Schedulers.boundedElastic())
                        : filled;
            };
        }
    }
}
