import {
  type ContextStore,
  checkHistory,
  currentHistory,
  type EventStore
} from '../../src/eventstore/index.js'
import {
  CallDecorator,
  type MessageBatch,
  type StreamCall,
  type StreamListener,
  type StreamMethod,
  writeBatch
} from '../../src/wire/grpc/index.js'
import { admit, readEmbeddedMessage, wrapMessage } from '../../src/wire/index.js'

/** The number of the field `history`, in a request and in a `HistoryReport`. */
const HISTORY_FIELD = 1001
/** A longer history is malformed, so the rest is not read. */
const HISTORY_BYTES_MAX = 256
/** The memory of the promises with which a request waits for the check. */
const WAITING_BYTES = 512
/** A request of this size cannot have too many fields, so only the service validates it. */
const UNVALIDATED_BYTES_MAX = 200

type Validator = (request: Buffer, store: ContextStore) => unknown

/**
 * Makes a read check and report the context's history if its first request asks for that. See `HistoryReport` in stream-control.proto.
 * `validate` throws if a request has so many fields that searching them would stall the node.
 */
export function withHistory(eventStore: EventStore, validate: Validator, method: StreamMethod): StreamMethod {
  return { ...method, open: call => new HistoryStream(call, eventStore.get(call.context), validate, method) }
}

/** Sits between a service and its call. The service gets no request until the history has passed the check. */
class HistoryStream extends CallDecorator<StreamCall> implements StreamCall, StreamListener {
  readonly #service: StreamListener
  #hasRequest = false
  /** Set while the history is being checked. */
  #check: Promise<void> | undefined
  #isClosed = false
  #isReporting = false
  #reportedToken: number | undefined

  constructor(
    call: StreamCall,
    private readonly store: ContextStore,
    private readonly validate: Validator,
    private readonly method: StreamMethod
  ) {
    super(call)
    this.#service = method.open(this)
  }

  write(message: Buffer): boolean {
    this.#report()
    return this.call.write(message)
  }

  writeBatch(batch: MessageBatch): boolean {
    this.#report()
    return writeBatch(this.call, batch)
  }

  end(): void {
    this.call.end()
  }

  fail(error: unknown): void {
    this.call.fail(error)
  }

  pause(): void {
    this.call.pause()
  }

  resume(): void {
    this.call.resume()
  }

  onMessage(request: Buffer): void {
    if (!this.#hasRequest && request.length > UNVALIDATED_BYTES_MAX) this.validate(request, this.store)
    const history = this.#hasRequest ? undefined : readEmbeddedMessage(request, HISTORY_FIELD)
    this.#hasRequest = true
    if (history !== undefined) this.#check = this.#start(history.toString('latin1', 0, HISTORY_BYTES_MAX))
    this.#afterCheck(request.length, () => this.#service.onMessage(request))
  }

  onHalfClose(): void {
    this.#afterCheck(0, () => this.#service.onHalfClose())
  }

  onCancel(): void {
    if (!this.#isClosed) this.#service.onCancel()
    this.#isClosed = true
  }

  onDrain(): void {
    this.#service.onDrain?.()
  }

  whileHolding(): Iterable<void> {
    return this.#service.whileHolding?.() ?? []
  }

  async #start(history: string): Promise<void> {
    await checkHistory(this.store, history)
    this.#isReporting = true
    // A stream may stay idle, whereas a finite read has yet to pass its read barrier.
    if (this.method.isEndless) this.#report()
  }

  #afterCheck(bytes: number, deliver: () => void): void {
    if (this.#check === undefined) return void deliver()
    this.#check
      .then(() => {
        this.#check = undefined
        if (this.#isClosed) return
        this.memory.release(bytes + WAITING_BYTES)
        deliver()
      })
      .catch((error: unknown) => {
        this.onCancel()
        this.fail(error)
      })
    admit(this.memory, bytes + WAITING_BYTES)
  }

  #report(): void {
    if (!this.#isReporting || this.#reportedToken === this.store.lastToken()) return
    this.#reportedToken = this.store.lastToken()
    this.#isReporting = this.method.isEndless === true
    this.call.write(wrapMessage(HISTORY_FIELD, Buffer.from(currentHistory(this.store))))
  }
}
