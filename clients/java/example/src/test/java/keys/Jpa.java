package keys;

import java.util.stream.Stream;
import javax.sql.DataSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;

/** Builds the persistence units of small applications. */
final class Jpa {
    private Jpa() {}

    /** Adds a persistence unit, whose {@code hbm2ddl.auto} setting is {@code schemaAction}. */
    static ApplicationContextRunner add(
            ApplicationContextRunner application,
            DataSource database,
            String schemaAction,
            Class<?>... entities) {
        return application.withBean(LocalContainerEntityManagerFactoryBean.class, () -> {
            var factory = new LocalContainerEntityManagerFactoryBean();
            factory.setDataSource(database);
            factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
            factory.setManagedTypes(PersistenceManagedTypes.of(
                    Stream.of(entities).map(Class::getName).toArray(String[]::new)));
            factory.getJpaPropertyMap().put("hibernate.hbm2ddl.auto", schemaAction);
            return factory;
        });
    }
}
