package myelin.bench;

/** What {@link Main} needs of the application, in either version of the framework. */
interface Application {
    record Payment(long amount, String currency, String from, String description) {}

    /** Creates an account with its first payment. */
    void open(String account, Payment payment) throws Exception;

    /** Returns the new balance, which shows the caller that every earlier event was read. */
    long deposit(String account, Payment payment) throws Exception;

    /** Stops the processor, empties the projection, and returns what starts the processor again. */
    Runnable resetProjection() throws Exception;

    /** Counts the rows of the projection that have this balance. */
    long accountsWith(long balance) throws Exception;
}
