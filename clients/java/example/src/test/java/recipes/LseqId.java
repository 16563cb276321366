package recipes;

import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import org.hibernate.annotations.IdGeneratorType;

@IdGeneratorType(LseqIdGenerator.class)
@Retention(RetentionPolicy.RUNTIME)
public @interface LseqId {
    String value();
}
