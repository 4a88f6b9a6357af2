package myelin.axon;

import org.axonframework.messaging.core.Message;

/**
 * Sends commands and queries to other contexts. Register one as a component or as a Spring bean. Handlers always
 * subscribe in the application's own context.
 */
@FunctionalInterface
public interface TargetContextResolver {
    /**
     * Chooses the context of a message.
     *
     * @param message a command or a query, after the dispatch interceptors
     * @return the name of a context, or null for the application's own
     */
    String resolve(Message message);
}
