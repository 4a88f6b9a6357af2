import type { Logger } from '../../src/kernel/index.js'
import { MalformedMessageError, ServerError } from '../../src/wire/index.js'

/** Maximum number of warnings per stream, so that a client that sends only invalid messages cannot fill the disk with log lines. */
const LOGGED_MAX = 10

/**
 * Logs the errors from processing the messages of one stream: client errors at most `LOGGED_MAX` times, internal errors always and in full.
 */
export class MessageErrorLog {
  #count = 0

  constructor(
    private readonly log: Logger,
    /** The log message. */
    private readonly text: string
  ) {}

  report(error: unknown, context: string, clientId: string): void {
    if (!(error instanceof MalformedMessageError || error instanceof ServerError)) {
      this.log.error({ error, context, clientId }, this.text)
      return
    }
    this.#count++
    if (this.#count > LOGGED_MAX) return
    this.log.warn({ reason: error.message, context, clientId }, this.text)
    if (this.#count === LOGGED_MAX) {
      this.log.warn({ context, clientId }, 'suppressing further message errors on this stream')
    }
  }
}
