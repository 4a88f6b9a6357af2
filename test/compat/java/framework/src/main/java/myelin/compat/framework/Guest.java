package myelin.compat.framework;

import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import java.lang.reflect.Field;
import java.math.BigDecimal;
import java.net.InetAddress;
import java.net.URI;
import java.net.URL;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.MonthDay;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.Period;
import java.time.YearMonth;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Date;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.axonframework.eventsourcing.EventSourcingHandler;
import org.axonframework.modelling.command.AggregateIdentifier;

/** An aggregate whose only event has personal data of many types. Every text in it contains `Secret` or `secret`. */
public class Guest {

    public enum Diet { UNKNOWN, VEGAN }

    @JsonSubTypes(@JsonSubTypes.Type(value = Card.class, name = "card"))
    public interface Payment {
    }

    public static class Card implements Payment {
        public String holder = "Ada Secret";
        public YearMonth expiry = YearMonth.of(1991, 5);
    }

    public static class Address {
        public String street = "1 <Secret> & Co";
        public int zip = 1991;
    }

    /** Its fields are null when it is loaded, unless the payload has them. */
    public static class Details {
        public UUID account;
        public String email, first_name;
        public LocalDate born;
        public LocalTime wakes;
        public LocalDateTime arrived;
        public OffsetDateTime paid;
        public OffsetTime calls;
        public ZonedDateTime left;
        public Instant seen;
        public Date legacy;
        public MonthDay birthday;
        public ZoneId zone;
        public Duration stay;
        public Period age;
        public BigDecimal salary;
        public Double weight;
        public Boolean smokes;
        public URI profile;
        public URL photo;
        public InetAddress ip;
        public byte[] signature;
        public String[] aliases;
        public Diet diet;
        public List<Diet> formerDiets;
        public List<String> phones, immutable, fixed, single, view;
        public Set<String> sorted, unique;
        public Map<UUID, String> notes;
        public Map<String, LocalDate> visits;
        public Address home, billing;
        @JsonTypeInfo(use = JsonTypeInfo.Id.CLASS)
        public Payment byClass;
        @JsonTypeInfo(use = JsonTypeInfo.Id.NAME)
        public Payment byName;
        @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "type")
        public Payment byProperty;
        @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, include = JsonTypeInfo.As.WRAPPER_ARRAY)
        public Payment inArray;
        @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, include = JsonTypeInfo.As.WRAPPER_OBJECT)
        public Payment inObject;
    }

    public static class Registered {
        public String id;
        public Details details;
        public List<Address> addresses;
    }

    @AggregateIdentifier
    String id;
    Registered registered;

    @EventSourcingHandler
    void on(Registered event) throws IllegalAccessException {
        for (Field field : Details.class.getFields()) {
            Objects.requireNonNull(field.get(event.details), field.getName());
        }
        id = event.id;
        registered = event;
    }

    static Registered registered(String id) throws Exception {
        var details = new Details();
        var at = ZonedDateTime.of(1991, 5, 17, 10, 30, 15, 123_000_000, ZoneId.of("America/Denver"));
        details.account = UUID.fromString("19911991-1991-4991-8991-199119911991");
        details.email = "secret@example.com";
        details.first_name = "Secret";
        details.born = at.toLocalDate();
        details.wakes = at.toLocalTime();
        details.arrived = at.toLocalDateTime();
        details.paid = at.toOffsetDateTime();
        details.calls = details.paid.toOffsetTime();
        details.left = at;
        details.seen = at.toInstant();
        details.legacy = Date.from(details.seen);
        details.birthday = MonthDay.from(at);
        details.zone = at.getZone();
        details.stay = Duration.ofHours(1991);
        details.age = Period.of(1991, 2, 3);
        details.salary = new BigDecimal("1991.50");
        details.weight = 1.991e10;
        details.smokes = true;
        details.profile = URI.create("urn:user:secret");
        details.photo = new URL("https://example.com/secret.png");
        details.ip = InetAddress.getByAddress(new byte[] {(byte) 199, 1, 99, 1});
        details.signature = "a secret".getBytes();
        details.aliases = new String[] {"Secret", "Secret too"};
        details.diet = Diet.VEGAN;
        details.formerDiets = new ArrayList<>(List.of(Diet.VEGAN));
        details.phones = new ArrayList<>(List.of("secret 1", "secret 2"));
        details.immutable = List.of("secret 1", "secret 2");
        details.fixed = Arrays.asList("secret 1", "secret 2");
        details.single = Collections.singletonList("secret");
        details.view = Collections.unmodifiableList(new ArrayList<>(details.phones));
        details.sorted = new TreeSet<>(details.phones);
        details.unique = Set.of("secret 1", "secret 2");
        details.notes = new HashMap<>(Map.of(details.account, "secret"));
        details.visits = Map.of("Secret Street", details.born, "Secret Lane", details.born);
        details.home = details.billing = new Address();
        details.byClass = new Card();
        details.byName = new Card();
        details.byProperty = new Card();
        details.inArray = new Card();
        details.inObject = new Card();
        var event = new Registered();
        event.id = id;
        event.details = details;
        event.addresses = new ArrayList<>(List.of(new Address(), new Address()));
        return event;
    }
}
