<configuration>
  <include resource="org/springframework/boot/logging/logback/defaults.xml"/>
  <include resource="org/springframework/boot/logging/logback/console-appender.xml"/>
  <!-- It warns about every schema change that is still pending when a session closes. -->
  <logger name="com.datastax.oss.driver.internal.core.control" level="ERROR"/>
  <!-- It repeats every refusal to start, which the tests provoke. -->
  <logger name="org.springframework.context.annotation" level="ERROR"/>
  <root level="WARN"><appender-ref ref="CONSOLE"/></root>
</configuration>
