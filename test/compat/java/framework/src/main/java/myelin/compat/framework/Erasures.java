package myelin.compat.framework;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.thoughtworks.xstream.XStream;
import java.io.IOException;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import myelin.Erased;
import myelin.Shredded;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.AxonServerConnectionManager;
import org.axonframework.axonserver.connector.event.axon.AxonServerEventStore;
import org.axonframework.eventhandling.AnnotationEventHandlerAdapter;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.GenericDomainEventMessage;
import org.axonframework.eventhandling.TrackingToken;
import org.axonframework.eventsourcing.EventSourcingRepository;
import org.axonframework.eventsourcing.eventstore.EventStore;
import org.axonframework.messaging.unitofwork.DefaultUnitOfWork;
import org.axonframework.serialization.Serializer;
import org.axonframework.serialization.UnknownSerializedType;
import org.axonframework.serialization.json.JacksonSerializer;
import org.axonframework.serialization.xml.CompactDriver;
import org.axonframework.serialization.xml.XStreamSerializer;

/** Erases a guest who was stored with each of the framework's serializers. The property `myelin` has the command and its options, by line. */
final class Erasures {

    /** Finds a text, a date or a number of the guest. */
    private static final Pattern PERSONAL = Pattern.compile("(?i)secret|1991|1\\.991|199\\.1|VEGAN|Denver|674497815|10:30|10,30|-06:00");

    final Map<String, EventStore> stores = new LinkedHashMap<>();
    private final Map<String, Serializer> serializers = new LinkedHashMap<>();
    private TrackingToken beforeNotices;

    /** Handles the notices as the guide to forgetting a person describes. */
    static class Notices {

        final List<String> seen = new ArrayList<>();

        @EventHandler
        void on(Erased event) {
            seen.add(event.fields()[0] + " in " + event.positions().length);
        }

        @EventHandler
        void on(Shredded event) {
            seen.add(event.subject());
        }
    }

    static class XStreamNotices {

        final List<String> seen = new ArrayList<>();

        @EventHandler
        void on(UnknownSerializedType event) throws IOException {
            if (event.serializedType().getName().startsWith("myelin.")) {
                forget(new ObjectMapper().readTree(event.readData(byte[].class)));
            }
        }

        private void forget(JsonNode notice) {
            seen.add(notice.has("subject") ? notice.get("subject").asText() : notice.at("/fields/0").asText() + " in " + notice.get("positions").size());
        }
    }

    Erasures(AxonServerConfiguration server, AxonServerConnectionManager connections) {
        var isoDates = new ObjectMapper().disable(SerializationFeature.WRITE_DATES_AS_TIMESTAMPS)
                .disable(SerializationFeature.WRITE_DURATIONS_AS_TIMESTAMPS).enable(SerializationFeature.WRITE_DATES_WITH_ZONE_ID);
        serializers.put("Jackson", JacksonSerializer.defaultSerializer());
        serializers.put("Jackson with ISO dates", JacksonSerializer.builder().objectMapper(isoDates).build());
        serializers.put("Jackson with default typing", JacksonSerializer.builder().defaultTyping().build());
        serializers.put("XStream", XStreamSerializer.builder().xStream(xStream()).build());
        serializers.forEach((name, serializer) -> stores.put(name, AxonServerEventStore.builder()
                .configuration(server).platformConnectionManager(connections)
                .eventSerializer(serializer).snapshotSerializer(serializer).snapshotFilter(snapshot -> true).build()));
    }

    /** An application that uses XStream does not declare the notices. */
    private static XStream xStream() {
        var xStream = new XStream(new CompactDriver());
        xStream.allowTypesByWildcard(new String[] {"myelin.**", "java.**"});
        xStream.setClassLoader(new ClassLoader(Erasures.class.getClassLoader()) {
            @Override
            protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
                if (name.matches("myelin\\.\\w+")) {
                    throw new ClassNotFoundException(name);
                }
                return super.loadClass(name, resolve);
            }
        });
        return xStream;
    }

    void erase() throws Exception {
        for (String name : stores.keySet()) {
            stores.get(name).publish(new GenericDomainEventMessage<>("Guest", name, 0, Guest.registered(name)));
            Main.isTrue(PERSONAL.matcher(stored(name)).find() && load(name).details.diet == Guest.Diet.VEGAN, name + " is stored");
        }
        beforeNotices = stores.get("Jackson").createHeadToken();
        myelin("erase", "aggregateType = \"Guest\"", "--field", "$.details", "--field", "$.details.diet=\"UNKNOWN\"",
                "--field", "$.addresses[*].street", "--field", "$..zip");
        myelin("shred", "--in-advance", "ada");
    }

    void checkAggregate(String name) {
        var found = PERSONAL.matcher(stored(name));
        Main.isTrue(!found.find(), "personal data remains in " + stored(name));
        Guest.Registered event = load(name);
        Guest.Details details = event.details;
        Main.isTrue(details.born.equals(LocalDate.EPOCH) && details.email.contains("@") && details.phones.isEmpty(), stored(name));
        Main.isTrue(details.inArray instanceof Guest.Card card && card.holder.isEmpty(), stored(name));
        Main.isTrue(event.addresses.size() == 2 && details.billing.street.isEmpty(), stored(name));
    }

    void checkNotices(String name) throws Exception {
        var declared = new Notices();
        var unknown = new XStreamNotices();
        var handler = new AnnotationEventHandlerAdapter(name.equals("XStream") ? unknown : declared);
        try (var stream = stores.get(name).openStream(beforeNotices)) {
            for (int i = 0; i < 2 && stream.hasNextAvailable(20, TimeUnit.SECONDS); i++) {
                handler.handle(stream.nextAvailable());
            }
        }
        List<String> seen = name.equals("XStream") ? unknown.seen : declared.seen;
        Main.isTrue(seen.equals(List.of("$.details in " + stores.size(), "ada")), "handled " + seen);
    }

    private Guest.Registered load(String name) {
        EventSourcingRepository<Guest> repository = EventSourcingRepository.builder(Guest.class).eventStore(stores.get(name)).build();
        var result = DefaultUnitOfWork.startAndGet(null).executeWithResult(() -> repository.load(name).invoke(guest -> guest.registered));
        return result.getPayload();
    }

    private String stored(String name) {
        return new String(stores.get(name).readEvents(name).next().serializePayload(serializers.get(name), byte[].class).getData());
    }

    private static void myelin(String... arguments) throws Exception {
        List<String> command = new ArrayList<>(System.getProperty("myelin").lines().toList());
        // The options follow the subcommand.
        command.addAll(2, List.of(arguments));
        command.addAll(List.of("--notify", "--yes"));
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes());
        Main.isTrue(process.waitFor() == 0, output);
    }
}
