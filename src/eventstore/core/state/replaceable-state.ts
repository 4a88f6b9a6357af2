import { ServerError } from '../../../wire/index.js'

/** A state that a transfer may replace at any time. Callers must not retain `current` across an `await` if they need the newest one. */
export interface LiveState<State> {
  readonly current: State
  /**
   * Reads from the state, and again if it is replaced meanwhile, because the result may be incomplete. Corrupt data fails with AXONIQ-9000.
   */
  read<T>(read: (state: State) => Promise<T>): Promise<T>
  /** Like `read`, for a result in chunks. When `read` is called again, it must continue after the last chunk that was yielded here. */
  readPieces<T>(read: (state: State) => AsyncIterable<T>): AsyncGenerator<T>
}

/** The state that client reads use. While a state received from a peer replaces it, reads wait, and then continue with the new state. */
export class ReplaceableState<State> implements LiveState<State> {
  #replacing: Promise<void> | undefined
  #refusal: Error | undefined

  constructor(
    private state: State,
    /** Turns an error of a read into the one that the client gets. */
    private readonly failed: (error: unknown) => unknown
  ) {}

  get current(): State {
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
        if (this.#isCurrent(state)) throw this.failed(error)
      }
    }
  }

  async *readPieces<T>(read: (state: State) => AsyncIterable<T>): AsyncGenerator<T> {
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

  async #settled(): Promise<State> {
    if (this.#replacing !== undefined) await this.#replacing
    if (this.#refusal !== undefined) throw this.#refusal
    return this.state
  }

  #isCurrent(state: State): boolean {
    return state === this.state && this.#replacing === undefined && this.#refusal === undefined
  }
}

/** One component of a live state, such as the state of one feature within that of its context. */
export class SelectedState<Whole, State> implements LiveState<State> {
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

  readPieces<T>(read: (state: State) => AsyncIterable<T>): AsyncGenerator<T> {
    return this.whole.readPieces(whole => read(this.select(whole)))
  }
}
