package myelin.axon;

import static org.assertj.core.api.Assertions.assertThat;

import myelin.axon.support.Courses;
import myelin.axon.support.Instance;
import myelin.axon.support.NodeTest;
import org.axonframework.messaging.core.Metadata;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ResultConversionTest extends NodeTest {
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aResultCarriesItsConverter(boolean isLocal) {
        Instance instance = startHandler(myelin.settings().with("axon.myelin.local-commands", isLocal));
        var result = instance.send(new Courses.Enrol("maths", "ada"), Metadata.emptyInstance());
        assertThat(outcomeOf(result.getResultMessage()).payloadAs(String.class)).isEqualTo("1");
    }
}
