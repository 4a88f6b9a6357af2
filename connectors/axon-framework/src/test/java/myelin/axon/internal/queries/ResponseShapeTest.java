package myelin.axon.internal.queries;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.util.List;
import myelin.axon.internal.wire.query.QueryRequest;
import org.junit.jupiter.api.Test;

class ResponseShapeTest {
    private static final QueryRequest FOR_LIST = ResponseShape.ask(QueryRequest.getDefaultInstance(), false);
    private static final List<ByteString> ELEMENTS = List.of(ByteString.copyFromUtf8("1"));

    @Test
    void version4GetsAnArrayAsAResultAndAListAsAnInitialResult() {
        assertThat(ResponseShape.of(FOR_LIST, false).toArray(ELEMENTS).getType())
                .isEqualTo("[Ljava.lang.Object;");
        assertThat(ResponseShape.of(FOR_LIST, true).toArray(ELEMENTS).getType()).isEqualTo("java.util.ArrayList");
    }
}
