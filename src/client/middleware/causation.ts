/** Tracks the message that is being handled, so that the messages that its handler sends can name it as their cause. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { checkName, toWellFormed } from '../check.js'
import type { Middleware, ReceivedMessage } from '../types.js'

/** What the server adds to the id of a command that an idempotency rule names (ADR 61). */
const MARK = /~myelin~[\w-]{60}$/
/** Every event of a chain repeats the ids, so a huge one could make a handler's appends fail for good. */
const ID_CHARACTERS_MAX = 1024
const STORAGE_KEY = Symbol.for('myelin:client:cause')

/** Emptied when its handler returns. Timers that the handler has started inherit its context, but what they send later has no cause. */
interface Cause {
  markedId?: string | undefined
  metadata?: Record<string, string> | undefined
}

/** Shared by all clients and all copies of the package, because a handler may send through another one. */
const STORAGE: AsyncLocalStorage<{ cause?: Cause; correlationId?: string }> =
  Reflect.get(AsyncLocalStorage, STORAGE_KEY) ?? new AsyncLocalStorage()
// Not on `globalThis`, because in Jest a test and `myelin/testing` have different ones.
Reflect.set(AsyncLocalStorage, STORAGE_KEY, STORAGE)

/** Records `causationId` and `correlationId`, like the `MessageOriginProvider` of Axon Framework 5. */
export const causation: Middleware = {
  send(_sending, next) {
    const { cause, correlationId } = STORAGE.getStore() ?? {}
    return next(correlationId === undefined ? cause?.metadata : { ...cause?.metadata, correlationId })
  },
  handle: ({ message }, next) => causedBy({ markedId: currentCommandId(), metadata: originOf(message) }, next)
}

/** Runs `task`, and gives the messages that it sends this `correlationId`, such as the id of an HTTP request. Their handlers pass it on. */
export function withCorrelationId<Result>(id: string, task: () => Result): Result {
  return STORAGE.run({ ...STORAGE.getStore(), correlationId: checkName('id', id) }, task)
}

/** Runs the handler of the command that was delivered under `id`. It receives the id that the caller has chosen. */
export function inCommand(id: string, handler: (originalId: string) => Promise<unknown>): Promise<unknown> {
  return MARK.test(id) ? causedBy({ markedId: id }, () => handler(id.replace(MARK, ''))) : handler(id)
}

/** Returns the marked id of the command whose handler is running, if there is one. */
export function currentCommandId(): string | undefined {
  return STORAGE.getStore()?.cause?.markedId
}

export function withoutCause<Result>(task: () => Result): Result {
  return STORAGE.getStore() === undefined ? task() : STORAGE.run({}, task)
}

async function causedBy<Result>(cause: Cause, handler: () => Promise<Result>): Promise<Result> {
  try {
    return await STORAGE.run({ cause }, handler)
  } finally {
    cause.markedId = undefined
    cause.metadata = undefined
  }
}

function originOf({ id, metadata }: ReceivedMessage): Record<string, string> {
  // Axon Framework 4 calls the cause `correlationId`, and the first message `traceId`.
  const isVersion4 = 'traceId' in metadata && 'correlationId' in metadata && !('causationId' in metadata)
  const first = isVersion4 ? metadata.traceId : metadata.correlationId
  const inherited = typeof first === 'string' || typeof first === 'number' ? String(first) : ''
  // The server would give the receipt of a command to any event that names its mark as the cause.
  const causationId = toWellFormed(id.slice(0, ID_CHARACTERS_MAX).split('~myelin~')[0]!)
  const correlationId = inherited === '' || inherited.length > ID_CHARACTERS_MAX ? causationId : inherited
  const origin = { causationId, correlationId }
  return metadata.traceId === correlationId ? { ...origin, traceId: correlationId } : origin
}
