package myelin.compat.framework;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.Map;
import org.axonframework.eventhandling.Segment;
import org.axonframework.eventhandling.tokenstore.TokenStore;
import org.axonframework.eventhandling.tokenstore.UnableToClaimTokenException;

/** Adds segment claims to the in-memory token store, so that instances can share an event processor as they would with a database. */
final class ClaimingTokenStore {

    static TokenStore of(TokenStore tokens, Map<Integer, String> owners, String owner) {
        InvocationHandler handler = (proxy, method, arguments) -> {
            String name = method.getName();
            if (name.equals("fetchToken")) {
                int id = idOf(arguments[1]);
                if (!owners.computeIfAbsent(id, _ -> owner).equals(owner)) {
                    throw new UnableToClaimTokenException("Another instance has claimed the segment");
                }
                if (arguments[1] instanceof Segment segment && isOutdated(segment, tokens.fetchSegments((String) arguments[0]))) {
                    owners.remove(id, owner);
                    throw new UnableToClaimTokenException("The segment has been split or merged");
                }
            }
            try {
                return method.invoke(tokens, arguments);
            } catch (InvocationTargetException failure) {
                throw failure.getCause();
            } finally {
                if (name.equals("releaseClaim") || name.equals("deleteToken")) {
                    owners.remove(idOf(arguments[1]), owner);
                }
            }
        };
        return (TokenStore) Proxy.newProxyInstance(TokenStore.class.getClassLoader(), new Class<?>[] {TokenStore.class}, handler);
    }

    /** An instance lists the segments before it claims one, and another may split it in between. The JDBC and JPA stores check this too. */
    private static boolean isOutdated(Segment segment, int[] ids) {
        return Arrays.stream(ids).noneMatch(id -> Segment.computeSegment(id, ids).equals(segment));
    }

    private static int idOf(Object segment) {
        return segment instanceof Segment whole ? whole.getSegmentId() : (Integer) segment;
    }
}
