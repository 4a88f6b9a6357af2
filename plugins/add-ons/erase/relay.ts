/** Carries the calls of a client in a child process to a client in the node, over their IPC channel. */
import { Readable } from 'node:stream'
import {
  type CallFailure,
  type Channel,
  type ChannelCall,
  type ChannelListener,
  type Client,
  MyelinError,
  Rejection
} from '../../../src/client/index.js'
import { reasonOf } from '../../../src/kernel/index.js'
import { isErrorCode } from '../../../src/wire/index.js'

/** From the child. `continue` answers `wait`. */
export type RelayRequest = { readonly call: number } & (
  | { readonly kind: 'open'; readonly path: string }
  | { readonly kind: 'write'; readonly bytes: Buffer }
  | { readonly kind: 'end' | 'cancel' | 'continue' }
)

/** From the node. `drain` answers `write`. */
export type RelayResponse = { readonly call: number } & (
  | { readonly kind: 'message'; readonly bytes: Buffer }
  | { readonly kind: 'drain' | 'wait' }
  | { readonly kind: 'end'; readonly failure?: CallFailure }
)

/** After this much of a call's responses, the node waits until the child asks for more. */
const WINDOW_BYTES = 256 * 1024
const MESSAGE_OVERHEAD_BYTES = 128

/** The child's end. */
export class RelayChannel implements Channel {
  readonly #calls = new Map<number, { listener: ChannelListener; isPaused: boolean; isAwaited: boolean }>()
  #nextCall = 0

  constructor(private readonly send: (request: RelayRequest) => void) {}

  async open(path: string, listener: ChannelListener): Promise<ChannelCall> {
    const call = this.#nextCall++
    const state = { listener, isPaused: false, isAwaited: false }
    this.#calls.set(call, state)
    this.send({ call, kind: 'open', path })
    return {
      write: bytes => {
        this.send({ call, kind: 'write', bytes })
        return false
      },
      end: () => this.send({ call, kind: 'end' }),
      cancel: () => {
        this.#calls.delete(call)
        this.send({ call, kind: 'cancel' })
      },
      pause() {
        state.isPaused = true
      },
      resume: () => {
        if (state.isAwaited) this.send({ call, kind: 'continue' })
        state.isPaused = state.isAwaited = false
      }
    }
  }

  receive(response: RelayResponse): void {
    const { call } = response
    const state = this.#calls.get(call)
    if (state === undefined) return
    if (response.kind === 'message') state.listener.onMessage(response.bytes)
    else if (response.kind === 'drain') state.listener.onDrain()
    else if (response.kind === 'end') {
      this.#calls.delete(call)
      state.listener.onEnd(response.failure)
    } else if (state.isPaused) state.isAwaited = true
    else this.send({ call, kind: 'continue' })
  }

  async close(): Promise<void> {}
}

interface RelayedCall {
  readonly requests: Readable
  readonly abort: AbortController
  resume?(): void
}

/** The node's end. It makes each call with `client`. */
export class Relay {
  readonly #calls = new Map<number, RelayedCall>()

  constructor(
    private readonly client: Pick<Client, 'call'>,
    private readonly send: (response: RelayResponse) => void
  ) {}

  receive(request: RelayRequest): void {
    const call = this.#calls.get(request.call)
    if (request.kind === 'open') void this.#serve(request.call, request.path)
    else if (request.kind === 'write') call?.requests.push(request.bytes)
    else if (request.kind === 'end') call?.requests.push(null)
    else {
      if (request.kind === 'cancel') call?.abort.abort()
      call?.resume?.()
    }
  }

  /** Cancels the open calls. */
  close(): void {
    for (const call of this.#calls.keys()) this.receive({ call, kind: 'cancel' })
  }

  async #serve(call: number, path: string): Promise<void> {
    const read = () => this.send({ call, kind: 'drain' })
    const requests = new Readable({ objectMode: true, highWaterMark: 1, read })
    const relayed: RelayedCall = { requests, abort: new AbortController() }
    this.#calls.set(call, relayed)
    try {
      let sentBytes = 0
      for await (const bytes of this.client.call(path, requests, { signal: relayed.abort.signal })) {
        this.send({ call, kind: 'message', bytes: bytes as Buffer })
        sentBytes += bytes.length + MESSAGE_OVERHEAD_BYTES
        if (sentBytes < WINDOW_BYTES || relayed.abort.signal.aborted) continue
        sentBytes = 0
        await new Promise<void>(resume => {
          relayed.resume = resume
          this.send({ call, kind: 'wait' })
        })
      }
      this.send({ call, kind: 'end' })
    } catch (error) {
      this.send({ call, kind: 'end', failure: { errorCode: codeOf(error), description: reasonOf(error) } })
    } finally {
      this.#calls.delete(call)
      requests.destroy()
    }
  }
}

/** A `Rejection` may have the code of the plugin that has refused an event, in place of the server's. */
function codeOf(error: unknown): string {
  if (error instanceof Rejection && !isErrorCode(error.code)) return 'AXONIQ-3004'
  return error instanceof MyelinError ? error.code : 'AXONIQ-0001'
}
