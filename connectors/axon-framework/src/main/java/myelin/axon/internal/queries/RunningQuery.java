package myelin.axon.internal.queries;

import com.google.common.math.LongMath;
import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;
import myelin.axon.internal.connection.SerialTask;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.Failure;
import myelin.axon.internal.wire.SerializedObject;
import myelin.axon.internal.wire.query.QueryRequest;
import myelin.axon.internal.wire.query.QueryResponse;
import org.axonframework.common.IdentifierFactory;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.queryhandling.QueryResponseMessage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Sends the results of a local handler to its caller, in the shape and at the pace that the caller can take. */
final class RunningQuery {
    private static final Logger logger = LoggerFactory.getLogger(RunningQuery.class);

    private final QueryRequest request;
    private final ResponseShape shape;
    private final Settings settings;
    private final Codec codec;
    private final Consumer<QueryResponse> output;
    private final SerialTask pump;
    private final AtomicLong permits = new AtomicLong();
    private final CompletableFuture<Boolean> ended = new CompletableFuture<>();
    private final List<ByteString> elements = new ArrayList<>();
    private long elementBytes;
    private volatile MessageStream<QueryResponseMessage> results;
    private volatile boolean isCancelled;

    /** {@code output} throws if a response is too large. Reading a result can run application code, on {@code executor}. */
    RunningQuery(
            QueryRequest request,
            boolean isInitialResult,
            Settings settings,
            Codec codec,
            Executor executor,
            Consumer<QueryResponse> output) {
        this.request = request;
        this.settings = settings;
        this.codec = codec;
        this.output = output;
        shape = ResponseShape.of(request, isInitialResult);
        pump = new SerialTask(executor, this::pump);
    }

    /** Completes after the last response, with whether the query was cancelled. */
    CompletableFuture<Boolean> ended() {
        return ended;
    }

    /** Runs the handler on this thread, unless the query was cancelled while it waited. */
    void start(Supplier<MessageStream<QueryResponseMessage>> handler) {
        MessageStream<QueryResponseMessage> stream;
        try {
            stream = isCancelled ? MessageStream.empty().cast() : handler.get();
        } catch (RuntimeException | Error e) {
            stream = MessageStream.failed(e);
        }
        results = stream;
        pump.run();
        if (!ended.isDone()) {
            stream.setCallback(pump::schedule);
            pump.run();
        }
    }

    void grant(long count) {
        permits.accumulateAndGet(count, LongMath::saturatedAdd);
        wake();
    }

    void cancel() {
        isCancelled = true;
        wake();
    }

    private void wake() {
        if (results != null && !ended.isDone()) {
            pump.schedule();
        }
    }

    private void pump() {
        if (ended.isDone()) {
            return;
        }
        try {
            if (isCancelled || forward()) {
                end();
            }
        } catch (RuntimeException | Error e) {
            fail(e);
        }
    }

    /** Sends what is available and permitted, and returns whether the query has been answered in full. */
    private boolean forward() {
        // The server grants permits for every query, but the first response need not wait for them.
        while (!isCancelled && (shape.kind() != ResponseShape.Kind.EACH || permits.get() >= 0)) {
            Optional<MessageStream.Entry<QueryResponseMessage>> entry = results.next();
            if (entry.isEmpty()) {
                break;
            }
            accept(entry.get().message());
            if (shape.kind() == ResponseShape.Kind.FIRST) {
                return true;
            }
        }
        // Some streams notice their end only when they are asked for more.
        if (results.hasNextAvailable()) {
            if (shape.kind() != ResponseShape.Kind.EACH || permits.get() >= 0) {
                pump.schedule();
            }
            return false;
        }
        if (!results.isCompleted()) {
            return false;
        }
        results.error().ifPresentOrElse(this::sendError, this::sendRest);
        return true;
    }

    private void accept(QueryResponseMessage result) {
        SerializedObject payload =
                result.payload() == null ? ResponseShape.NULL : codec.encodeResult(result, shape.hasBareStrings());
        if (shape.kind() != ResponseShape.Kind.ARRAY) {
            permits.decrementAndGet();
            output.accept(response()
                    .setPayload(payload)
                    .putAllMetaData(Codec.encodeMetadata(result.metadata()))
                    .build());
            return;
        }
        elements.add(payload.getData());
        elementBytes += payload.getData().size() + 1;
        if (elementBytes > settings.messageBytesMax()) {
            throw Failure.tooLarge(settings);
        }
    }

    private void sendRest() {
        switch (shape.kind()) {
            case FIRST ->
                output.accept(response().setPayload(ResponseShape.NULL).build());
            case ARRAY ->
                output.accept(response().setPayload(shape.toArray(elements)).build());
            case EACH -> {}
        }
    }

    private void sendError(Throwable error) {
        logger.debug("Query {} has failed", request.getQuery(), error);
        Failure failure = QueryHandlerStream.toFailure(error, settings, codec);
        var response = response().setErrorCode(failure.code()).setErrorMessage(failure.error());
        output.accept((failure.hasDetails() ? response.setPayload(failure.details()) : response).build());
    }

    private void fail(Throwable error) {
        try {
            sendError(error);
        } catch (MyelinException tooLarge) {
            sendError(tooLarge);
        }
        end();
    }

    private void end() {
        ended.complete(isCancelled);
        try {
            results.close();
        } catch (RuntimeException e) {
            logger.warn("Cannot close the results of query {}", request.getQuery(), e);
        }
    }

    private QueryResponse.Builder response() {
        return QueryResponse.newBuilder()
                .setMessageIdentifier(IdentifierFactory.getInstance().generateIdentifier())
                .setRequestIdentifier(request.getMessageIdentifier());
    }
}
