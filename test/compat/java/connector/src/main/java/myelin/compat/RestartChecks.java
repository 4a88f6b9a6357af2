package myelin.compat;

import static myelin.compat.Checks.equal;
import static myelin.compat.Checks.eventually;
import static myelin.compat.Checks.isTrue;

import io.axoniq.axonserver.connector.AxonServerConnection;
import io.axoniq.axonserver.connector.ReplyChannel;
import io.axoniq.axonserver.connector.ResultStream;
import io.axoniq.axonserver.connector.query.QueryDefinition;
import io.axoniq.axonserver.connector.query.QueryHandler;
import io.axoniq.axonserver.connector.query.SubscriptionQueryResult;
import io.axoniq.axonserver.grpc.MetaDataValue;
import io.axoniq.axonserver.grpc.ProcessingInstruction;
import io.axoniq.axonserver.grpc.ProcessingKey;
import io.axoniq.axonserver.grpc.command.CommandResponse;
import io.axoniq.axonserver.grpc.query.QueryRequest;
import io.axoniq.axonserver.grpc.query.QueryResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** Checks clients under load while the server shuts down gracefully and restarts. */
final class RestartChecks {

    private static final int HANDLING_MS = 300;
    private static final int AT_WORK = 50;
    private static final Executor ASKING = Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task);
        thread.setDaemon(true);
        return thread;
    });

    private RestartChecks() {
    }

    /**
     * Prints `ready` when commands are being handled, so that the server can be stopped. Before the handler responds, it sends a
     * command and a query to other clients, and appends an event.
     */
    static int run(Server server) throws Exception {
        AxonServerConnection handling = server.connect("handling", "handling-1");
        AxonServerConnection sending = server.connect("sending", "sending-1");
        AtomicInteger begun = new AtomicInteger();
        AxonServerConnection helping = server.connect("helping", "helping-1");
        handling.commandChannel().registerCommandHandler(command -> {
            begun.incrementAndGet();
            return CompletableFuture.supplyAsync(() -> handling.commandChannel().sendCommand(Messages.command("help", "")),
                            CompletableFuture.delayedExecutor(HANDLING_MS, TimeUnit.MILLISECONDS))
                    .thenCompose(helped -> helped)
                    .thenCompose(helped -> ask(handling, helped))
                    .thenCompose(answer -> handling.eventChannel()
                            .appendEvents(Messages.event(UUID.randomUUID().toString(), 0, ""))
                            .thenApply(appended -> Messages.answer(command, answer)));
        }, 100, "slow").awaitAck(5, TimeUnit.SECONDS);
        helping.commandChannel().registerCommandHandler(
                command -> CompletableFuture.completedFuture(Messages.answer(command, "helped")), 100, "help")
                .awaitAck(5, TimeUnit.SECONDS);
        helping.queryChannel().registerQueryHandler(
                (query, replies) -> replies.sendLast(Messages.answer(query, "done")),
                new QueryDefinition("advise", String.class)).awaitAck(5, TimeUnit.SECONDS);

        Checks checks = new Checks();
        checks.add("commands in flight at shutdown complete, even though their handler makes further calls", () -> {
            List<CompletableFuture<CommandResponse>> answers = new ArrayList<>();
            for (int i = 0; i < AT_WORK; i++) {
                answers.add(sending.commandChannel().sendCommand(Messages.command("slow", "")));
            }
            eventually("all commands are being handled", () -> begun.get() == AT_WORK);
            System.out.println("ready");
            for (CompletableFuture<CommandResponse> answer : answers) {
                CommandResponse response = answer.get(10, TimeUnit.SECONDS);
                equal("", response.getErrorCode());
                equal("done", Messages.text(response.getPayload()));
            }
        });
        checks.add("clients reconnect automatically when the server is back", () -> {
            eventually("disconnected", () -> !sending.isConnected());
            eventually("answered again", () -> isAnswered(sending));
        });
        return checks.run();
    }

    /** Prints `ready` once an unbounded streaming query and a subscription query have results, and expects the server to end both. */
    static int streams(Server server) throws Exception {
        AxonServerConnection ticking = server.connect("ticking", "ticking-1");
        AxonServerConnection asking = server.connect("asking", "asking-1");
        ticking.queryChannel().registerQueryHandler(new Ticker(), new QueryDefinition("tick", String.class))
                .awaitAck(5, TimeUnit.SECONDS);
        Checks checks = new Checks();
        checks.add("a shutdown ends unbounded queries with AXONIQ-1400", () -> {
            QueryRequest query = Messages.query("tick", "").toBuilder().addProcessingInstructions(STREAMING).build();
            try (ResultStream<QueryResponse> ticks = asking.queryChannel().query(query)) {
                SubscriptionQueryResult subscription = asking.queryChannel()
                        .subscriptionQuery(Messages.query("tick", "now"), Messages.payload("update", ""), 100, 25);
                equal("tick", Messages.text(ticks.nextIfAvailable(5, TimeUnit.SECONDS).getPayload()));
                System.out.println("ready");
                QueryResponse last = ticks.nextIfAvailable(5, TimeUnit.SECONDS);
                while (last != null && last.getErrorCode().isEmpty()) {
                    last = ticks.nextIfAvailable(5, TimeUnit.SECONDS);
                }
                String code = last == null ? String.valueOf(ticks.getError().orElse(null)) : last.getErrorCode();
                isTrue(code.contains("AXONIQ-1400"), "the streaming query ended with " + code);
                eventually("the subscription query has ended", () -> subscription.updates().isClosed());
                isTrue(String.valueOf(subscription.updates().getError()).contains("AXONIQ-1400"), "the same code");
            }
        });
        return checks.run();
    }

    private static final ProcessingInstruction STREAMING = ProcessingInstruction.newBuilder()
            .setKey(ProcessingKey.CLIENT_SUPPORTS_STREAMING)
            .setValue(MetaDataValue.newBuilder().setBooleanValue(true)).build();

    /** Sends an unbounded stream of responses. */
    private static final class Ticker implements QueryHandler {

        @Override
        public void handle(QueryRequest query, ReplyChannel<QueryResponse> replies) {
            replies.send(Messages.answer(query, "tick"));
            CompletableFuture.delayedExecutor(100, TimeUnit.MILLISECONDS).execute(() -> handle(query, replies));
        }
    }

    /** Completes with the text of the response or of the error. */
    private static CompletableFuture<String> ask(AxonServerConnection asking, CommandResponse helped) {
        if (!helped.getErrorCode().isEmpty()) {
            return CompletableFuture.completedFuture(helped.getErrorMessage().getMessage());
        }
        return CompletableFuture.supplyAsync(() -> {
            // The connector adds the client id to commands, but not to queries. Axon Framework sets it for queries, and so does this test.
            QueryRequest query = Messages.query("advise", "").toBuilder().setClientId("handling-1").build();
            try (ResultStream<QueryResponse> results = asking.queryChannel().query(query)) {
                QueryResponse answer = results.nextIfAvailable(5, TimeUnit.SECONDS);
                return answer.getErrorCode().isEmpty()
                        ? Messages.text(answer.getPayload()) : answer.getErrorMessage().getMessage();
            } catch (InterruptedException interrupted) {
                throw new IllegalStateException(interrupted);
            }
        }, ASKING);
    }

    private static boolean isAnswered(AxonServerConnection sending) {
        try {
            return sending.commandChannel().sendCommand(Messages.command("slow", "")).get(5, TimeUnit.SECONDS)
                    .getErrorCode().isEmpty();
        } catch (Exception notYet) {
            return false;
        }
    }
}
