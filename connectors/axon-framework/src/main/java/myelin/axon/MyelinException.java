package myelin.axon;

import org.axonframework.common.AxonException;

/** A call to Myelin has failed. */
public class MyelinException extends AxonException {
    private static final long serialVersionUID = 1;

    /** The error code. */
    private final String code;

    /**
     * Creates an exception whose message starts with its code.
     *
     * @param code see {@link #code()}
     * @param message what happened, and what to do
     * @param cause the cause, or null
     */
    public MyelinException(String code, String message, Throwable cause) {
        super(message.startsWith("[" + code + "]") ? message : "[" + code + "] " + message, cause);
        this.code = code;
    }

    /** {@return the error code, such as {@code AXONIQ-1001}} Myelin's error reference explains each. */
    public String code() {
        return code;
    }
}
