package myelin.compat.dcb;

import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.protobuf.ByteString;
import io.axoniq.axonserver.connector.ResultStream;
import io.axoniq.axonserver.grpc.event.dcb.*;
import io.grpc.Status;
import java.util.*;
import java.util.concurrent.*;

/** Builds requests and reads responses. Tags are written as `key=value`. */
final class Messages {

    static List<Tag> tags(String... texts) {
        return Arrays.stream(texts).map(text -> text.split("=")).map(pair -> Tag.newBuilder()
                .setKey(ByteString.copyFromUtf8(pair[0])).setValue(ByteString.copyFromUtf8(pair[1])).build()).toList();
    }

    static TaggedEvent event(String name, String... tags) {
        var event = Event.newBuilder().setIdentifier(UUID.randomUUID().toString()).setName(name).setVersion("1")
                .setPayload(ByteString.copyFrom(new byte[] {0, -1})).putMetadata("by", "Zoë");
        return TaggedEvent.newBuilder().setEvent(event).addAllTag(tags(tags)).build();
    }

    static Criterion having(String... tags) {
        return named(List.of(), tags);
    }

    static Criterion named(List<String> names, String... tags) {
        return Criterion.newBuilder()
                .setTagsAndNames(TagsAndNamesCriterion.newBuilder().addAllName(names).addAllTag(tags(tags))).build();
    }

    static ConsistencyCondition unless(long marker, Criterion... criteria) {
        return ConsistencyCondition.newBuilder().setConsistencyMarker(marker).addAllCriterion(List.of(criteria)).build();
    }

    static Status failureOf(CompletableFuture<?> call) {
        return Status.fromThrowable(assertThrows(CompletionException.class, call::join));
    }

    /** Returns all messages of a stream, which must end with OK. */
    static <T> List<T> all(ResultStream<T> stream) throws InterruptedException {
        List<T> messages = new ArrayList<>();
        while (!stream.isClosed()) {
            Optional.ofNullable(stream.nextIfAvailable(20, TimeUnit.MILLISECONDS)).ifPresent(messages::add);
        }
        stream.getError().ifPresent(error -> { throw new AssertionError(error); });
        return messages;
    }
}
