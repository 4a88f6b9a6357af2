import { ServerError } from '../../../wire/index.js'
import type { ContextState } from '../context-state.js'

/**
 * The state that client reads use. A state received from a peer may replace it during a read; the read then waits, and continues or begins
 * again with the new state.
 */
export class ReplaceableState {
  #replacing: Promise<void> | undefined
  #refusal: Error | undefined

  constructor(
    private state: ContextState,
    /** Turns an error of a read into the one that the client gets. */
    private readonly failed: (error: unknown) => unknown
  ) {}

  get current(): ContextState {
    return this.state
  }

  get isBeingReplaced(): boolean {
    return this.#replacing !== undefined
  }

  /** Set when reads and writes are no longer accepted. */
  get refusal(): Error | undefined {
    return this.#refusal
  }

  /** Refuses all reads from now on, even running ones: parts of the state may already be removed, so that an answer could be incomplete. */
  close(words: string): void {
    this.#refusal ??= new ServerError('AXONIQ-6000', words)
  }

  /** Reads wait until the returned function is called with the state to use from then on. */
  beginReplacement(): (state: ContextState) => void {
    let finish: () => void = () => {}
    this.#replacing = new Promise(resolve => {
      finish = resolve
    })
    return state => {
      this.state = state
      this.#replacing = undefined
      finish()
    }
  }

  /** Runs the read again when the state was replaced meanwhile, because its result may be incomplete. */
  async read<T>(read: (state: ContextState) => Promise<T>): Promise<T> {
    for (;;) {
      const state = await this.#settled()
      try {
        const result = await read(state)
        if (this.#isCurrent(state)) return result
      } catch (error) {
        if (this.#isCurrent(state)) throw this.failed(error)
      }
    }
  }

  /** Calls `read` again when the state was replaced. It must then continue after the last piece that was yielded here. */
  async *readPieces<T>(read: (state: ContextState) => AsyncIterable<T>): AsyncGenerator<T> {
    for (;;) {
      const state = await this.#settled()
      try {
        for await (const piece of read(state)) {
          if (!this.#isCurrent(state)) break
          yield piece
        }
      } catch (error) {
        if (this.#isCurrent(state)) throw this.failed(error)
      }
      if (this.#isCurrent(state)) return
    }
  }

  async #settled(): Promise<ContextState> {
    if (this.#replacing !== undefined) await this.#replacing
    if (this.#refusal !== undefined) throw this.#refusal
    return this.state
  }

  #isCurrent(state: ContextState): boolean {
    return state === this.state && this.#replacing === undefined && this.#refusal === undefined
  }
}
