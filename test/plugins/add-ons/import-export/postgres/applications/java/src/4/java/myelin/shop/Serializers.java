package myelin.shop;

import com.thoughtworks.xstream.XStream;
import org.axonframework.serialization.Serializer;
import org.axonframework.serialization.json.JacksonSerializer;
import org.axonframework.serialization.xml.CompactDriver;
import org.axonframework.serialization.xml.XStreamSerializer;

final class Serializers {
    static Serializer named(String name) {
        return switch (name) {
            case "jackson" -> JacksonSerializer.defaultSerializer();
            case "default-typing" -> JacksonSerializer.builder().defaultTyping().build();
            // The first is Spring Boot's default, and the second is what an application gets if it makes its own instance.
            case "xstream" -> trusting(new XStream(new CompactDriver()));
            case "indented-xstream" -> trusting(new XStream());
            default -> throw new IllegalArgumentException(name);
        };
    }

    private static Serializer trusting(XStream xStream) {
        xStream.allowTypesByWildcard(new String[] {"myelin.**", "java.util.**"});
        return XStreamSerializer.builder().xStream(xStream).build();
    }
}
