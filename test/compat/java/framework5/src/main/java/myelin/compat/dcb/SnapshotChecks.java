package myelin.compat.dcb;

import static myelin.compat.dcb.Messages.*;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.protobuf.ByteString;
import io.axoniq.axonserver.connector.event.SnapshotChannel;
import io.axoniq.axonserver.grpc.event.dcb.*;
import io.grpc.Status;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Tests DcbSnapshotStore through the connector. The context has no events, and each test has its own key. */
class SnapshotChecks {

    private static final SnapshotChannel STORE = Suites.newContext().snapshotChannel();
    private ByteString key = ByteString.copyFromUtf8("Course\0" + UUID.randomUUID());

    @Test
    void aSnapshotReplacesTheOneWithItsSequence() throws Exception {
        add(false, 50, 100);
        Snapshot second = add(false, 100);
        assertEquals(GetLastSnapshotResponse.newBuilder().setKey(key).setSequence(100).setSnapshot(second).build(), last().join());
        assertEquals(List.of(100L, 50L), list(0, Long.MAX_VALUE));
    }

    @Test
    void pruningRemovesOnlyLowerSequencesOfTheSameKey() throws Exception {
        add(false, 50, 100, 150);
        add(true, 75);
        ByteString own = key;
        key = own.substring(0, 10);
        add(true, 1000);
        key = own;
        assertEquals(List.of(150L, 100L, 75L), list(0, Long.MAX_VALUE));
    }

    @Test
    void theHighestOfManyConcurrentPruningAddsRemains() throws Exception {
        var request = AddSnapshotRequest.newBuilder().setKey(key).setPrune(true).setSnapshot(add(true, 0));
        List<CompletableFuture<?>> adds = new ArrayList<>();
        for (long sequence = 1; sequence <= 500; sequence++) {
            adds.add(STORE.addSnapshot(request.setSequence(sequence).build()));
        }
        adds.forEach(CompletableFuture::join);
        assertEquals(500, last().join().getSequence());
        // Concurrent calls are unordered, so a lower sequence may have been added last.
        add(true, 500);
        assertEquals(List.of(500L), list(0, Long.MAX_VALUE));
    }

    @Test
    void deletingExcludesItsBoundAndFreesTheSequences() throws Exception {
        add(false, 50, 100, 150, 200);
        STORE.deleteSnapshots(DeleteSnapshotsRequest.newBuilder().setKey(key).setToSequence(200).build()).join();
        assertEquals(List.of(200L), list(0, Long.MAX_VALUE));
        add(false, 50);
        assertEquals(List.of(200L, 50L), list(0, Long.MAX_VALUE));
    }

    @Test
    void aListIsInDescendingOrderAndExcludesItsUpperBound() throws Exception {
        add(false, 150, 50, 200, 100);
        assertEquals(List.of(150L, 100L), list(100, 200));
        assertEquals(List.of(), list(60, 70));
        assertEquals(List.of(), all(STORE.listSnapshots(ListSnapshotsRequest.getDefaultInstance())));
    }

    @Test
    void theLastSnapshotHasTheHighestSequenceOrIsNotFound() throws Exception {
        assertEquals(Status.Code.NOT_FOUND, failureOf(last()).getCode());
        add(false, Long.MAX_VALUE, Long.MIN_VALUE, 0);
        assertEquals(Long.MAX_VALUE, last().join().getSequence());
        assertEquals(List.of(0L, Long.MIN_VALUE), list(Long.MIN_VALUE, Long.MAX_VALUE));
    }

    private Snapshot add(boolean prune, long... sequences) {
        Snapshot snapshot = Snapshot.newBuilder().setName("Course").setPayload(ByteString.copyFromUtf8("" + UUID.randomUUID())).build();
        for (long sequence : sequences) {
            STORE.addSnapshot(AddSnapshotRequest.newBuilder().setKey(key).setSequence(sequence).setPrune(prune).setSnapshot(snapshot).build()).join();
        }
        return snapshot;
    }

    private CompletableFuture<GetLastSnapshotResponse> last() {
        return STORE.getLastSnapshot(GetLastSnapshotRequest.newBuilder().setKey(key).build());
    }

    private List<Long> list(long from, long to) throws InterruptedException {
        var request = ListSnapshotsRequest.newBuilder().setKey(key).setFromSequence(from).setToSequence(to);
        return all(STORE.listSnapshots(request.build())).stream().map(ListSnapshotsResponse::getSequence).toList();
    }
}
