package io.github.lamportseq.spring;

import io.github.lamportseq.IdClient;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.data.cassandra.core.CassandraOperations;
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
            ObjectProvider<CassandraOperations> templates,
            LseqProperties properties) {
        return new CassandraKeys(ids, templates, properties);
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass({CassandraOperations.class, Mono.class})
    static final class Reactive {
        @Bean
        ReactiveBeforeConvertCallback<Object> lseqReactiveCassandraKeys(CassandraKeys keys) {
            // Taking an ID can block, which an event loop must not do.
            return (entity, table) -> keys.appliesTo(entity)
                    ? Mono.fromSupplier(() -> keys.onBeforeConvert(entity, table))
                            .subscribeOn(Schedulers.boundedElastic())
                    : Mono.just(entity);
        }
    }
}
