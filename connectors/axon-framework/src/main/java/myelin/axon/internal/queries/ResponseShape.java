package myelin.axon.internal.queries;

import com.google.gson.JsonElement;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.wire.MetaDataValue;
import myelin.axon.internal.wire.ProcessingKey;
import myelin.axon.internal.wire.SerializedObject;
import myelin.axon.internal.wire.query.QueryRequest;
import org.axonframework.messaging.core.MessageType;

/**
 * What the caller of a query can read. In version 5, a result is any number of responses. Version 4 expects exactly one
 * unless it streams, and says in the response type whether that is a value or an array.
 *
 * @param arrayType the class to which a caller of version 4 deserializes an array of results
 * @param hasBareStrings see {@link Codec#encodeResult}
 */
record ResponseShape(Kind kind, String arrayType, boolean hasBareStrings) {
    enum Kind {
        EACH,
        FIRST,
        ARRAY
    }

    private static final String MULTIPLE = "org.axonframework.messaging.responsetypes.MultipleInstancesResponseType";
    private static final String EXPECTED_TYPE = "expectedResponseType";
    private static final String OBJECT = Object.class.getName();
    private static final String LIST = ArrayList.class.getName();
    private static final Pattern LIST_TYPE = Pattern.compile("\\[[^B].*|java\\.util\\..*(List|Set)\\w*");

    /** A handler of version 4 answers nothing without a response type. This one suits nearly all of them. */
    private static final SerializedObject ANY_RESULTS =
            Codec.serialized(MULTIPLE, "", ByteString.copyFromUtf8("{\"%s\":\"%s\"}".formatted(EXPECTED_TYPE, OBJECT)));

    /** The response that every caller reads as null. */
    static final SerializedObject NULL =
            Codec.serialized(OBJECT, MessageType.DEFAULT_VERSION, ByteString.copyFromUtf8("null"));

    /** {@code isInitialResult} means that the request came within a subscription, which has room for one response. */
    @SuppressWarnings("deprecation")
    static ResponseShape of(QueryRequest request, boolean isInitialResult) {
        boolean hasType = !request.getResponseType().getType().isEmpty();
        boolean streams = isSet(request, ProcessingKey.CLIENT_SUPPORTS_STREAMING);
        if (!isInitialResult && (streams || !hasType)) {
            // Only the connector of 5.0 streams without a response type.
            return new ResponseShape(Kind.EACH, LIST, streams && !hasType);
        }
        if (!request.getResponseType().getType().equals(MULTIPLE)) {
            return new ResponseShape(Kind.FIRST, LIST, false);
        }
        // Jackson cannot restore the elements of a list, but version 4 turns an array into one, except in a
        // subscription.
        String arrayType = isInitialResult ? LIST : "[L" + elementTypeIn(request.getResponseType()) + ";";
        return new ResponseShape(Kind.ARRAY, arrayType, false);
    }

    /** Completes the request of our own callers. */
    @SuppressWarnings("deprecation")
    static QueryRequest ask(QueryRequest request, boolean streams) {
        var flag = MetaDataValue.newBuilder().setBooleanValue(streams).build();
        return request.toBuilder()
                .setResponseType(ANY_RESULTS)
                .addProcessingInstructions(Codec.instruction(ProcessingKey.CLIENT_SUPPORTS_STREAMING, flag))
                .build();
    }

    static boolean isSet(QueryRequest request, ProcessingKey key) {
        return Codec.find(request.getProcessingInstructionsList(), key)
                .filter(MetaDataValue::getBooleanValue)
                .isPresent();
    }

    /** Returns the results in a response. A handler of version 4, which sends no revision, may put a list into one. */
    static List<SerializedObject> split(SerializedObject payload) {
        if (!payload.getRevision().isEmpty()
                || !LIST_TYPE.matcher(payload.getType()).matches()) {
            return List.of(payload);
        }
        try {
            return JsonParser.parseString(payload.getData().toStringUtf8()).getAsJsonArray().asList().stream()
                    .map(element -> Codec.serialized(OBJECT, "", ByteString.copyFromUtf8(element.toString())))
                    .toList();
        } catch (JsonParseException | IllegalStateException _) {
            return List.of(payload);
        }
    }

    /** Joins JSON values. */
    SerializedObject toArray(List<ByteString> elements) {
        ByteString data = ByteString.copyFromUtf8("[");
        for (int i = 0; i < elements.size(); i++) {
            data = data.concat(ByteString.copyFromUtf8(i == 0 ? "" : ",")).concat(elements.get(i));
        }
        String type = elements.isEmpty() ? LIST : arrayType;
        return Codec.serialized(type, MessageType.DEFAULT_VERSION, data.concat(ByteString.copyFromUtf8("]")));
    }

    private static String elementTypeIn(SerializedObject responseType) {
        try {
            JsonElement type = JsonParser.parseString(responseType.getData().toStringUtf8())
                    .getAsJsonObject()
                    .get(EXPECTED_TYPE);
            return type == null ? OBJECT : type.getAsString();
        } catch (JsonParseException | IllegalStateException | UnsupportedOperationException _) {
            return OBJECT;
        }
    }
}
