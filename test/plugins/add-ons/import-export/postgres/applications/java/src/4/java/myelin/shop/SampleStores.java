package myelin.shop;

import com.fasterxml.jackson.core.json.JsonWriteFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.IntFunction;
import java.util.function.UnaryOperator;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.common.transaction.NoTransactionManager;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.EventMessage;
import org.axonframework.eventhandling.GapAwareTrackingToken;
import org.axonframework.eventhandling.GenericDomainEventMessage;
import org.axonframework.eventhandling.GenericEventMessage;
import org.axonframework.eventhandling.GlobalSequenceTrackingToken;
import org.axonframework.eventhandling.TrackedEventMessage;
import org.axonframework.eventhandling.TrackingToken;
import org.axonframework.eventhandling.tokenstore.jdbc.JdbcTokenStore;
import org.axonframework.eventhandling.tokenstore.jdbc.PostgresTokenTableFactory;
import org.axonframework.eventsourcing.eventstore.EventStore;
import org.axonframework.eventsourcing.eventstore.jdbc.JdbcEventStorageEngine;
import org.axonframework.eventsourcing.eventstore.jdbc.PostgresEventTableFactory;
import org.axonframework.serialization.Serializer;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/**
 * Writes and reads the {@link Samples} with the framework's own stores. Its arguments are a serializer's name, a JDBC URL, Myelin's address
 * and a context. A check answers with the JSON object {@code {found, expected}}.
 */
public final class SampleStores implements Calls {
    private static final int EVENTS = Samples.values().size();

    private final Serializer serializer;
    private final JdbcTemplate database;
    private final JdbcEventStorageEngine postgres;
    private final JdbcTokenStore tokens;
    private final EventStore myelin;

    public static void main(String[] args) throws Exception {
        Calls.serve(new SampleStores(Serializers.named(args[0]), args[1], args[2], args[3]));
    }

    private SampleStores(Serializer serializer, String jdbcUrl, String address, String context) {
        var source = new DriverManagerDataSource(jdbcUrl);
        this.serializer = serializer;
        database = new JdbcTemplate(source);
        postgres = JdbcEventStorageEngine.builder()
                .connectionProvider(source::getConnection)
                .transactionManager(NoTransactionManager.INSTANCE)
                .eventSerializer(serializer)
                .snapshotSerializer(serializer)
                .build();
        tokens = JdbcTokenStore.builder().connectionProvider(source::getConnection).serializer(serializer).build();
        myelin = DefaultConfigurer.defaultConfiguration()
                .configureSerializer(c -> serializer)
                .registerComponent(AxonServerConfiguration.class, c -> AxonServerConfiguration.builder().servers(address).context(context).build())
                .start()
                .eventStore();
    }

    @Override
    public Object answer(String verb, String[] arguments) throws Exception {
        switch (verb) {
            case "write-to-postgres" -> {
                postgres.createSchema(PostgresEventTableFactory.INSTANCE);
                tokens.createSchema(PostgresTokenTableFactory.INSTANCE);
                // Every other index is a hole, so that the tokens have gaps.
                database.execute("ALTER SEQUENCE domainevententry_globalindex_seq INCREMENT BY 2");
                postgres.appendEvents(newEvents("old"));
                var events = readPostgres();
                storeTokens(event -> events.get(event).trackingToken());
            }
            case "write-to-myelin" -> {
                myelin.publish(newEvents("new"));
                storeTokens(event -> new GlobalSequenceTrackingToken(EVENTS + event));
            }
            case "check-imported-tokens" -> {
                return checkTokens(GlobalSequenceTrackingToken::new);
            }
            case "check-exported-tokens" -> {
                var indexes = database.queryForList("SELECT globalindex FROM domainevententry ORDER BY 1", Long.class);
                return checkTokens(event -> new GapAwareTrackingToken(indexes.get(EVENTS + event), List.of()));
            }
            case "check-imported-events" -> {
                return check(describe(readMyelin(EVENTS), value -> value), describe(readPostgres(), SampleStores::widen));
            }
            case "check-exported-events" -> {
                // The application has to find what it would have found, had it stored these events in PostgreSQL itself.
                var expected = readMyelin(2 * EVENTS).stream().skip(EVENTS).map(this::reread).toList();
                return check(describe(readPostgres().stream().skip(EVENTS).toList(), value -> value), describe(expected, value -> value));
            }
            default -> throw new IllegalArgumentException(verb);
        }
        return null;
    }

    /** Makes an event for each sample value. */
    private static List<EventMessage<?>> newEvents(String aggregate) {
        var events = new ArrayList<EventMessage<?>>();
        Samples.values().forEach((name, value) -> events.add(
                new GenericDomainEventMessage<>("Sample", aggregate, events.size(), new Samples.Customer(), Collections.singletonMap(name, value))));
        return events;
    }

    private List<? extends TrackedEventMessage<?>> readPostgres() {
        return postgres.readEvents(null, false).toList();
    }

    private List<EventMessage<?>> readMyelin(int count) throws InterruptedException {
        var events = new ArrayList<EventMessage<?>>();
        try (var stream = myelin.openStream(null)) {
            while (events.size() < count && stream.hasNextAvailable(10, TimeUnit.SECONDS)) events.add(stream.nextAvailable());
        }
        return events;
    }

    private void storeTokens(IntFunction<TrackingToken> after) {
        database.execute("DELETE FROM tokenentry");
        tokens.retrieveStorageIdentifier();
        Samples.tokens(after).forEach((processor, token) -> tokens.initializeTokenSegments(processor, 1, token));
    }

    private String checkTokens(IntFunction<TrackingToken> after) throws Exception {
        var found = new TreeMap<String, String>();
        var expected = new TreeMap<String, String>();
        Samples.tokens(after).forEach((processor, token) -> {
            found.put(processor, String.valueOf(tokens.fetchToken(processor, 0)));
            tokens.releaseClaim(processor, 0);
            expected.put(processor, String.valueOf(token));
        });
        return check(found, expected);
    }

    private EventMessage<?> reread(EventMessage<?> event) {
        Map<String, ?> metadata = serializer.deserialize(serializer.serialize(event.getMetaData(), byte[].class));
        return new GenericEventMessage<>(event.getIdentifier(), event.getPayload(), metadata, event.getTimestamp());
    }

    /** The protocol has one type for whole numbers, and one for fractions. */
    private static Object widen(Object value) {
        if (value instanceof Integer number) return number.longValue();
        if (value instanceof Float number) return number.doubleValue();
        return value;
    }

    private static List<String> describe(List<? extends EventMessage<?>> events, UnaryOperator<Object> convert) {
        return events.stream().map(event -> {
            var metadata = new TreeMap<String, String>();
            event.getMetaData().forEach((name, value) -> metadata.put(name, withType(convert.apply(value))));
            return metadata + " " + event.getIdentifier() + " " + event.getTimestamp() + " " + withType(event.getPayload());
        }).toList();
    }

    private static String withType(Object value) {
        if (value == null) return "null";
        Object content = value instanceof List<?> list ? list.stream().map(SampleStores::withType).toList() : value;
        return value.getClass().getName() + ":" + content;
    }

    private static String check(Object found, Object expected) throws Exception {
        return new ObjectMapper().writer().with(JsonWriteFeature.ESCAPE_NON_ASCII).writeValueAsString(Map.of("found", found, "expected", expected));
    }
}
