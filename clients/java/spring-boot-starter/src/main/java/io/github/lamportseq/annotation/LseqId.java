package io.github.lamportseq.annotation;

import io.github.lamportseq.internal.HibernateGenerator;
import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.hibernate.annotations.IdGeneratorType;

/**
 * Takes the {@code Long} or {@code Integer} key of a new JPA or Spring Data Cassandra entity from
 * a sequence. In JPA, it replaces {@code @GeneratedValue}.
 *
 * <p>Without Spring Boot, set the persistence property {@code lseq.client} to an {@link
 * io.github.lamportseq.IdClient}.
 */
@Documented
@IdGeneratorType(HibernateGenerator.class)
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.FIELD, ElementType.METHOD})
public @interface LseqId {
    /**
     * Names the sequence.
     *
     * @return the name; the default is the table's name, which {@code lseq migrate} also uses
     */
    String value() default "";
}
