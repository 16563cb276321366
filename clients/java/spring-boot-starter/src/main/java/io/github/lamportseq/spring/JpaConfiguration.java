package io.github.lamportseq.spring;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.internal.HibernateGenerator;
import io.github.lamportseq.internal.Key;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.util.Arrays;
import java.util.Objects;
import java.util.regex.Pattern;
import org.hibernate.Session;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.metamodel.mapping.BasicValuedModelPart;
import org.hibernate.persister.entity.EntityPersister;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.orm.jpa.AbstractEntityManagerFactoryBean;

/** Gives Hibernate the client, and checks its tables once migrations have run. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass({SessionFactoryImplementor.class, AbstractEntityManagerFactoryBean.class})
final class JpaConfiguration {
    private static final Pattern IN_MEMORY =
            Pattern.compile("jdbc:(h2:mem|hsqldb:mem|derby:memory|sqlite::memory):");

    /** Unlike Spring Boot's customizer, this also reaches factories that the application builds. */
    @Bean
    static BeanPostProcessor lseqHibernateClient(ObjectProvider<IdClient> ids) {
        return new BeanPostProcessor() {
            @Override
            public Object postProcessBeforeInitialization(Object bean, String name) {
                if (bean instanceof AbstractEntityManagerFactoryBean factory) {
                    factory.getJpaPropertyMap()
                            .computeIfAbsent(HibernateGenerator.CLIENT, unset -> ids.getObject());
                }
                return bean;
            }
        };
    }

    @Bean
    SmartInitializingSingleton lseqJpaCheck(
            ObjectProvider<EntityManagerFactory> factories, LseqProperties properties) {
        return () -> factories.forEach(factory -> factory.unwrap(SessionFactoryImplementor.class)
                .getMappingMetamodel()
                .forEachEntityDescriptor(entity -> check(entity, properties)));
    }

    private static void check(EntityPersister entity, LseqProperties properties) {
        if (entity.getSuperMappingType() == null
                && entity.getGenerator() instanceof HibernateGenerator generator) {
            Key key = generator.key(entity);
            Object client = entity.getFactory().getProperties().get(HibernateGenerator.CLIENT);
            if (properties.needsInMemoryDatabase(client) && !isInMemory(entity.getFactory())) {
                throw key.fakeRefused();
            }
            if (properties.check() && client instanceof IdClient ids) {
                key.check(ids, last -> extremes(entity));
            }
        }
    }

    private static boolean isInMemory(EntityManagerFactory factory) {
        try (EntityManager entities = factory.createEntityManager()) {
            String url = entities.unwrap(Session.class)
                    .doReturningWork(connection -> connection.getMetaData().getURL());
            return url != null && IN_MEMORY.matcher(url).lookingAt();
        }
    }

    /** Uses SQL, because a query on the entity would omit filtered and soft-deleted rows. */
    private static long[] extremes(EntityPersister entity) {
        var id = (BasicValuedModelPart) entity.getIdentifierMapping();
        String query = "select min(%1$s) as low, max(%1$s) as high from %2$s t"
                .formatted(id.getSelectionExpression(), id.getContainingTableExpression());
        EntityManagerFactory factory = entity.getFactory();
        try (EntityManager entities = factory.createEntityManager()) {
            return Arrays.stream((Object[]) entities.createNativeQuery(query).getSingleResult())
                    .filter(Objects::nonNull)
                    .mapToLong(value -> ((Number) value).longValue())
                    .toArray();
        }
    }
}
