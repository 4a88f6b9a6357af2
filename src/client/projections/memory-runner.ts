import { Runner, type Status } from './runner.js'

/** Runs a projection in memory. A failure stops it, because what its handler has changed cannot be rolled back. */
export class MemoryRunner extends Runner {
  readonly #state = this.definition.options.initial!()
  #marker = 0
  #applied = 0

  override async start(signal: AbortSignal | undefined) {
    return { ...(await super.start(signal)), state: this.#state }
  }

  protected async run(signal: AbortSignal, onStarted: () => void): Promise<void> {
    // Fails if the events may not be read.
    await this.reader.head(signal)
    onStarted()
    for await (const event of this.reader.streamAll({ signal })) {
      await this.handle(event, signal, { state: this.#state })
      this.#marker = event.position + 1
      if (this.definition.handlers.has(event.type)) this.#applied++
    }
  }

  protected async status(): Promise<Status> {
    return { marker: this.#marker, reason: `It is at position ${this.#marker}` }
  }

  protected async revision(): Promise<string> {
    return String(this.#applied)
  }
}
