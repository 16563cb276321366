<configuration>
  <include resource="org/springframework/boot/logging/logback/defaults.xml"/>
  <include resource="org/springframework/boot/logging/logback/console-appender.xml"/>
  <!-- It warns about every schema change that is still pending when a session closes. -->
  <logger name="com.datastax.oss.driver.internal.core.control" level="ERROR"/>
  <root level="WARN"><appender-ref ref="CONSOLE"/></root>
</configuration>
