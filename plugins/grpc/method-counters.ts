/** Call, message and byte counters of one method. */
export class MethodCounters {
  calls = 0
  active = 0
  /** Calls that the server ended with a status other than OK. */
  errors = 0
  /** Calls cancelled by the client or by a lost connection. */
  cancelled = 0
  messagesReceived = 0
  bytesReceived = 0
  messagesSent = 0
  bytesSent = 0
}
