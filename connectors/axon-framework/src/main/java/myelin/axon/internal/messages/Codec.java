package myelin.axon.internal.messages;

import com.google.common.collect.Maps;
import com.google.common.primitives.Ints;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import com.google.protobuf.ByteString;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import myelin.axon.internal.framework.Framework;
import myelin.axon.internal.wire.MetaDataValue;
import myelin.axon.internal.wire.ProcessingInstruction;
import myelin.axon.internal.wire.ProcessingKey;
import myelin.axon.internal.wire.SerializedObject;
import org.axonframework.conversion.Converter;
import org.axonframework.messaging.core.GenericMessage;
import org.axonframework.messaging.core.Message;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.core.QualifiedName;

/** Converts between the framework's messages and the payloads and metadata on the wire. */
public record Codec(Converter converter) {
    private static final String STRING = String.class.getName();
    /** The type that {@code myelin-client} gives a result by default. */
    private static final String OBJECT = Object.class.getName();
    /** The type of an erased event. Other clients also use it for a result without a value. */
    private static final String EMPTY = "empty";

    public ByteString data(Message message) {
        byte[] data = message.payloadAs(byte[].class, converter);
        return data == null ? ByteString.EMPTY : ByteString.copyFrom(data);
    }

    public SerializedObject encode(Message message) {
        return serialized(message.type().name(), message.type().version(), data(message));
    }

    /**
     * Encodes a result. The framework converts a string to its bare characters, which only the connector of 5.0
     * expects. Everyone else gets JSON, which an empty revision announces as it does in version 4.
     */
    public SerializedObject encodeResult(Message result, boolean hasBareStrings) {
        return !hasBareStrings && result.payload() instanceof String text ? jsonString(text) : encode(result);
    }

    /** Encodes the details of an error, with a type that Axon Framework 4 can deserialize. */
    public SerializedObject encodeDetails(Object details) {
        if (details instanceof String text) {
            return jsonString(text);
        }
        Class<?> type = switch (details) {
            case Map<?, ?> map -> Map.class;
            case Collection<?> list -> List.class;
            case byte[] relayed -> Object.class;
            default -> details.getClass();
        };
        ByteString data = ByteString.copyFrom(converter.<byte[]>convert(details, byte[].class));
        return serialized(type.getName(), MessageType.DEFAULT_VERSION, data);
    }

    /** Returns a message whose payload is converted when a handler asks for it. */
    public Message decode(String id, String name, String version, ByteString data, Map<String, String> metadata) {
        var type = new MessageType(nameOf(name), version.isEmpty() ? MessageType.DEFAULT_VERSION : version);
        return Framework.withConverter(new GenericMessage(id, type, data.toByteArray(), metadata), converter);
    }

    public Message decode(String id, String name, SerializedObject payload, Map<String, MetaDataValue> metadata) {
        return decode(id, name, payload.getRevision(), payload.getData(), decodeMetadata(metadata));
    }

    /** Decodes a result or an update. Its payload is null if it has no value. */
    public Message decodeResult(String id, SerializedObject payload, Map<String, MetaDataValue> metadata) {
        return hasValue(payload)
                ? decode(id, payload.getType(), payload.getRevision(), resultData(payload), decodeMetadata(metadata))
                : new GenericMessage(id, new MessageType(Void.class), null, decodeMetadata(metadata));
    }

    /** The framework allows no empty name, but the wire does. */
    public static QualifiedName nameOf(String type) {
        return new QualifiedName(type.isEmpty() ? EMPTY : type);
    }

    /** Returns the details of an error in the form that the converter reads, or null. */
    public static byte[] decodeDetails(SerializedObject payload) {
        return hasValue(payload) ? resultData(payload).toByteArray() : null;
    }

    public static boolean hasValue(SerializedObject payload) {
        String type = payload.getType();
        ByteString data = payload.getData();
        boolean isNull = data.size() == 4 && data.toStringUtf8().equals("null") && !isBareString(payload);
        return !type.isEmpty() && !type.equals(EMPTY) && !isNull;
    }

    /** Leaves out null values, which the wire cannot carry. */
    public static Map<String, String> textMetadata(Map<String, String> metadata) {
        return Maps.filterValues(metadata, Objects::nonNull);
    }

    public static Map<String, MetaDataValue> encodeMetadata(Map<String, String> metadata) {
        return Maps.transformValues(textMetadata(metadata), Codec::text);
    }

    /** Converts the values of other clients to text, as the server does for a DCB read. */
    public static Map<String, String> decodeMetadata(Map<String, MetaDataValue> metadata) {
        var decoded = new HashMap<String, String>();
        metadata.forEach((key, value) -> {
            switch (value.getDataCase()) {
                case TEXT_VALUE -> decoded.put(key, value.getTextValue());
                case NUMBER_VALUE -> decoded.put(key, String.valueOf(value.getNumberValue()));
                case BOOLEAN_VALUE -> decoded.put(key, String.valueOf(value.getBooleanValue()));
                case DOUBLE_VALUE -> decoded.put(key, String.valueOf(value.getDoubleValue()));
                case BYTES_VALUE ->
                    decoded.put(key, value.getBytesValue().getData().toStringUtf8());
                case DATA_NOT_SET -> {}
            }
        });
        return decoded;
    }

    public static ProcessingInstruction instruction(ProcessingKey key, MetaDataValue value) {
        return ProcessingInstruction.newBuilder().setKey(key).setValue(value).build();
    }

    public static Optional<MetaDataValue> find(List<ProcessingInstruction> instructions, ProcessingKey key) {
        return instructions.stream()
                .filter(instruction -> instruction.getKey() == key)
                .map(ProcessingInstruction::getValue)
                .findFirst();
    }

    public static int priorityIn(List<ProcessingInstruction> instructions) {
        return find(instructions, ProcessingKey.PRIORITY)
                .map(value -> Ints.saturatedCast(value.getNumberValue()))
                .orElse(0);
    }

    public static MetaDataValue text(String value) {
        return MetaDataValue.newBuilder().setTextValue(value).build();
    }

    public static MetaDataValue number(long value) {
        return MetaDataValue.newBuilder().setNumberValue(value).build();
    }

    public static SerializedObject serialized(String type, String revision, ByteString data) {
        return SerializedObject.newBuilder()
                .setType(type)
                .setRevision(revision)
                .setData(data)
                .build();
    }

    private static SerializedObject jsonString(String text) {
        return serialized(STRING, "", ByteString.copyFromUtf8(new JsonPrimitive(text).toString()));
    }

    private static boolean isBareString(SerializedObject payload) {
        return payload.getType().equals(STRING) && !payload.getRevision().isEmpty();
    }

    /** Turns a JSON string into the bare characters that the framework's converter expects. */
    private static ByteString resultData(SerializedObject payload) {
        ByteString data = payload.getData();
        boolean mayBeString =
                payload.getType().equals(STRING) || payload.getType().equals(OBJECT);
        if (!mayBeString || isBareString(payload) || data.isEmpty() || data.byteAt(0) != '"') {
            return data;
        }
        try {
            return ByteString.copyFromUtf8(
                    JsonParser.parseString(data.toStringUtf8()).getAsString());
        } catch (JsonParseException _) {
            return data;
        }
    }
}
