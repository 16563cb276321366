package io.github.lamportseq.spring;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.internal.HibernateGenerator;
import jakarta.persistence.EntityManagerFactory;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.orm.jpa.AbstractEntityManagerFactoryBean;

/** Gives Hibernate the client, and checks its tables once migrations have run. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass({SessionFactoryImplementor.class, AbstractEntityManagerFactoryBean.class})
final class JpaConfiguration {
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
    DeploymentCheck.Mapper lseqJpaCheck(
            ObjectProvider<EntityManagerFactory> factories,
            ApplicationContext context,
            Declarations declarations,
            LseqProperties properties) {
        return report -> {
            var unreplaced = new UnreplacedCheck(properties);
            for (EntityManagerFactory factory : factories) {
                new JpaCheck(context, declarations, properties, factory, report).run(unreplaced);
            }
            unreplaced.run(report);
        };
    }
}
