package recipes;

import io.github.lamportseq.IdClient;
import java.time.Duration;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

@Configuration
class IdConfiguration {
    @Bean
    IdClient ids(@Value("${ids.urls}") String[] urls,
            @Value("${ids.password:#{null}}") String password,
            @Value("${ids.timeout:2s}") Duration timeout) {
        return IdClient.builder(urls).password(password).timeout(timeout).build();
    }
}
