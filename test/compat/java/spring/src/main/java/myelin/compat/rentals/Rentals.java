package myelin.compat.rentals;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.jaegertracing.internal.JaegerTracer;
import io.jaegertracing.internal.reporters.NoopReporter;
import io.jaegertracing.internal.samplers.ConstSampler;
import io.opentracing.Tracer;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.axonframework.config.ConfigurerModule;
import org.axonframework.config.EventProcessingConfiguration;
import org.axonframework.eventhandling.PropagatingErrorHandler;
import org.axonframework.eventhandling.StreamingEventProcessor;
import org.axonframework.extensions.tracing.autoconfig.TracingAutoConfiguration;
import org.axonframework.messaging.correlation.CorrelationDataProvider;
import org.axonframework.messaging.correlation.MessageOriginProvider;
import org.axonframework.serialization.Serializer;
import org.axonframework.serialization.json.JacksonSerializer;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;

/**
 * A Spring Boot application that knows nothing of Myelin. Like many others, it has the tracing starter, Jackson's default typing, and its
 * tokens in PostgreSQL. Each line of its input resets the view.
 */
@SpringBootApplication
@ImportAutoConfiguration(TracingAutoConfiguration.class) // This version of the starter registers itself only with Spring Boot 2.
public class Rentals {
    public static void main(String[] args) throws Exception {
        var processing = SpringApplication.run(Rentals.class, args).getBean(EventProcessingConfiguration.class);
        var view = processing.eventProcessor("view", StreamingEventProcessor.class).orElseThrow();
        System.out.println("ready");
        var input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) {
            view.shutDown();
            view.resetTokens();
            view.start();
            System.out.println("reset");
        }
        System.exit(0);
    }

    @Bean
    Tracer tracer() {
        return new JaegerTracer.Builder("rentals").withReporter(new NoopReporter()).withSampler(new ConstSampler(false)).build();
    }

    /** The bean that the manual and the status recommend. */
    @Bean
    @ConditionalOnProperty("rentals.origin")
    CorrelationDataProvider origin() {
        return new MessageOriginProvider();
    }

    @Bean
    @Primary
    Serializer serializer(ObjectMapper mapper) {
        return JacksonSerializer.builder().objectMapper(mapper.copy()).defaultTyping().build();
    }

    @Bean
    ConfigurerModule propagateErrors() {
        return configurer -> configurer.eventProcessing().registerListenerInvocationErrorHandler("view", any -> PropagatingErrorHandler.instance());
    }
}
