// hibernate-core postgresql: 10 rows of an entity
import jakarta.persistence.*;
import java.lang.annotation.*;
import java.sql.*;
import javax.sql.DataSource;
import org.hibernate.*;
import org.hibernate.annotations.IdGeneratorType;
import org.hibernate.cfg.Configuration;
import org.hibernate.engine.spi.SharedSessionContractImplementor;
import org.hibernate.id.IdentifierGenerator;
import org.postgresql.ds.PGSimpleDataSource;

class Main {
    public static void main(String[] arguments) {
        Configuration configuration = new Configuration().addAnnotatedClass(Order.class);
        configuration.setProperty("hibernate.connection.url", "jdbc:h2:mem:shop");
        configuration.setProperty("hibernate.hbm2ddl.auto", "create");
        try (SessionFactory shop = configuration.buildSessionFactory()) {
            shop.inTransaction(session -> {
                for (int i = 0; i < 10; i++) session.persist(new Order());
            });
            shop.inSession(session -> session.createQuery("select id from Order", Long.class).list().forEach(System.out::println));
        }
    }
}

class Ids {
    static final DataSource orders = dataSource();

    static DataSource dataSource() {
        PGSimpleDataSource ids = new PGSimpleDataSource();
        ids.setUrl("jdbc:postgresql://127.0.0.1:7432/ids");
        return ids;
    }
}

EXAMPLE IdGeneratorType
