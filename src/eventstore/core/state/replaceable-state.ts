import { ServerError } from '../../../wire/index.js'

/** A state that a transfer may replace at any time. Callers that need the latest state must not hold `current` across an `await`. */
export interface LiveState<State> {
  readonly current: State
  /**
   * Runs `read`. If the state is replaced during the read, the result may be incomplete, so the read is retried. Rejects with AXONIQ-9000
   * if the data is corrupt.
   */
  read<T>(read: (state: State) => Promise<T>): Promise<T>
  /** Like `read`, for a streamed result. `advance` sees each chunk just before it is yielded. A retried `read` must resume after it. */
  readChunks<T>(read: (state: State) => AsyncIterable<T>, advance?: (chunk: T) => void): AsyncGenerator<T>
}

/** The state that serves client reads. While a state transfer replaces it, reads wait. They then continue with the new state. */
export class ReplaceableState<State> implements LiveState<State> {
  /** Increment it to make each `readChunks` drop what it has read ahead, and resume after its last chunk. */
  generation = 0
  #replacing: Promise<void> | undefined
  #refusal: Error | undefined

  constructor(
    private state: State,
    /** Converts a read error into the error that the client receives. */
    private readonly toClientError: (error: unknown) => unknown
  ) {}

  get current(): State {
    return this.state
  }

  get isBeingReplaced(): boolean {
    return this.#replacing !== undefined
  }

  /** The error that all reads and writes are rejected with after `close`. */
  get refusal(): Error | undefined {
    return this.#refusal
  }

  /** Rejects all reads from now on. In-flight reads fail too, because a partly deleted state could give them incomplete results. */
  close(message: string): void {
    this.#refusal ??= new ServerError('AXONIQ-6000', message)
  }

  /** Blocks reads until the returned function is called with the new state. */
  beginReplacement(): (state: State) => void {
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

  async read<T>(read: (state: State) => Promise<T>): Promise<T> {
    for (;;) {
      const state = await this.#settled()
      try {
        const result = await read(state)
        if (this.#isCurrent(state)) return result
      } catch (error) {
        if (this.#isCurrent(state)) throw this.toClientError(error)
      }
    }
  }

  async *readChunks<T>(
    read: (state: State) => AsyncIterable<T>,
    advance?: (chunk: T) => void
  ): AsyncGenerator<T> {
    for (;;) {
      const state = await this.#settled()
      const { generation } = this
      try {
        for await (const chunk of read(state)) {
          if (!this.#isCurrent(state) || generation !== this.generation) break
          advance?.(chunk)
          yield chunk
        }
      } catch (error) {
        if (this.#isCurrent(state)) throw this.toClientError(error)
      }
      if (this.#isCurrent(state) && generation === this.generation) return
    }
  }

  async #settled(): Promise<State> {
    if (this.#replacing !== undefined) await this.#replacing
    if (this.#refusal !== undefined) throw this.#refusal
    return this.state
  }

  #isCurrent(state: State): boolean {
    return state === this.state && this.#replacing === undefined && this.#refusal === undefined
  }
}

/** A view of one component of a live state, such as a feature's state within its context's state. */
export class LiveStateView<Whole, State> implements LiveState<State> {
  constructor(
    private readonly whole: LiveState<Whole>,
    private readonly select: (whole: Whole) => State
  ) {}

  get current(): State {
    return this.select(this.whole.current)
  }

  read<T>(read: (state: State) => Promise<T>): Promise<T> {
    return this.whole.read(whole => read(this.select(whole)))
  }

  readChunks<T>(read: (state: State) => AsyncIterable<T>, advance?: (chunk: T) => void): AsyncGenerator<T> {
    return this.whole.readChunks(whole => read(this.select(whole)), advance)
  }
}
