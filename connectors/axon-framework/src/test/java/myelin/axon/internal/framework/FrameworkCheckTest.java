package myelin.axon.internal.framework;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Optional;
import org.junit.jupiter.api.Test;

class FrameworkCheckTest {
    abstract static class Incomplete implements Runnable {}

    @Test
    void aMismatchNamesBothVersions() {
        assertThatThrownBy(
                        () -> FrameworkCheck.check("5.9.0", () -> FrameworkCheck.findUnimplemented(Incomplete.class)))
                .hasMessageMatching(
                        "myelin-axon-framework \\d+\\.\\d+\\.\\d+\\S* does not fit Axon Framework 5\\.9\\.0: .*run\\(\\).*");
    }

    @Test
    void anOldVersionIsRefusedAndANewOneThatFitsIsNot() {
        assertThatThrownBy(() -> FrameworkCheck.check("5.0.0", Optional::empty)).hasMessageContaining("too old");
        FrameworkCheck.check("5.9.0", Optional::empty);
        assertThat(FrameworkCheck.findUnimplemented(StorageEngineAdapter.class)).isEmpty();
    }
}
