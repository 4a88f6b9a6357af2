import type { Logger } from '../../src/kernel/index.js'
import { MalformedMessageError, ServerError } from '../../src/wire/index.js'

/** Warnings per stream. The bound keeps a client that sends only invalid messages from filling the disk with log lines. */
const LOGGED_MAX = 10

/** Logs errors in the messages of one stream: the client's errors at most `LOGGED_MAX` times, the server's own always and in full. */
export class MessageFaults {
  #count = 0

  constructor(
    private readonly log: Logger,
    /** Constant text of the line. */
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
      this.log.warn({ context, clientId }, 'further errors in messages of this stream are not logged')
    }
  }
}
