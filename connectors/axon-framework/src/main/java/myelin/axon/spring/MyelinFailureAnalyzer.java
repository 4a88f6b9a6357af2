package myelin.axon.spring;

import myelin.axon.MyelinException;
import org.springframework.boot.diagnostics.AbstractFailureAnalyzer;
import org.springframework.boot.diagnostics.FailureAnalysis;

/** Reports a failed start with the connector's message, which says what to do, instead of a stack trace. */
class MyelinFailureAnalyzer extends AbstractFailureAnalyzer<MyelinException> {
    @Override
    protected FailureAnalysis analyze(Throwable failure, MyelinException cause) {
        return new FailureAnalysis(cause.getMessage(), null, cause);
    }
}
