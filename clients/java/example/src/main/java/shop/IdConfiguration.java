package shop;

import io.github.lamportseq.IdClient;
import java.time.Duration;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

@Configuration
class IdConfiguration {
    @Bean
    IdClient ids(@Value("${lseq.urls}") String[] urls,
            @Value("${lseq.password:#{null}}") String password,
            @Value("${lseq.timeout:2s}") Duration timeout) {
        return IdClient.builder(urls).password(password).timeout(timeout).build();
    }
}
