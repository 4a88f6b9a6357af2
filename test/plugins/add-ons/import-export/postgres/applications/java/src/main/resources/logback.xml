<configuration>
  <!-- Standard output carries the answers to the test's calls. -->
  <appender name="errors" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%d %level %logger{0}: %msg%n%ex{3}</pattern></encoder>
  </appender>
  <logger name="org.springframework.core.annotation" level="error"/>
  <root level="warn"><appender-ref ref="errors"/></root>
</configuration>
