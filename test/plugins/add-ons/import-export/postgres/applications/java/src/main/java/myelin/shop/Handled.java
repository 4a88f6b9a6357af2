package myelin.shop;

import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.springframework.jdbc.core.JdbcTemplate;

/** Records the events that a processor handles, in the transaction that stores its token. */
record Handled(DataSource database, String processor) {
    void add(String key, String id, Map<String, ?> metadata, boolean isReplay) {
        var values = Stream.of("text", "count", "flag", "ratio", "uuid")
                .map(metadata::get)
                .map(value -> value == null ? "null" : value.getClass().getSimpleName() + ":" + value)
                .collect(Collectors.joining(" "));
        new JdbcTemplate(database).update("INSERT INTO handled VALUES (?, ?, ?, ?, ?)", processor, key, id, values, isReplay);
    }
}
