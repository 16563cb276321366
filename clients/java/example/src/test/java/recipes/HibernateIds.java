package recipes;

import io.github.lamportseq.IdClient;
import java.util.Map;
import org.springframework.boot.hibernate.autoconfigure.HibernatePropertiesCustomizer;
import org.springframework.stereotype.Component;

@Component
record HibernateIds(IdClient ids) implements HibernatePropertiesCustomizer {
    @Override
    public void customize(Map<String, Object> properties) {
        properties.put("lseq.client", ids);
    }
}
