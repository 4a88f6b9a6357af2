/** Runs a client's middleware. The first is the outermost. */
import type { Session } from '../calls/session.js'
import { checkArray, checkObject } from '../check.js'
import type { Handling, Message, Metadata, Sending } from '../types.js'
import { withoutCause } from './causation.js'
import { withoutTrace } from './tracing.js'

/** Calls `send` with copies of the messages that have the middleware's metadata. */
export async function sending<Sent extends Message, Result>(
  { middleware }: Session,
  kind: Sending['kind'],
  messages: readonly Sent[],
  send: (messages: readonly Sent[]) => Promise<Result>
): Promise<Result> {
  for (const [i, message] of checkArray('events', messages).entries()) {
    const name = kind === 'append' ? `events[${i}]` : kind === 'schedule' ? 'event' : kind
    if (checkObject(name, message).metadata !== undefined) checkObject(`${name}.metadata`, message.metadata!)
  }
  const step = async (i: number, added?: Metadata): Promise<Result> => {
    const link = middleware[i]
    if (link === undefined) return send(added ? messages.map(each => withMetadata(each, added)) : messages)
    const next = (more?: Metadata) => step(i + 1, more ? { ...added, ...more } : added)
    return link.send === undefined ? next() : around(next, once => link.send!({ kind, messages }, once))
  }
  return step(0)
}

/** Runs the handler of one message. The loop that calls this must be `detached`. */
export function handling<Result>(
  { middleware }: Session,
  operation: Handling,
  handler: () => Result | Promise<Result>
): Promise<Result> {
  const step = async (i: number): Promise<Result> => {
    const link = middleware[i]
    if (link === undefined) return handler()
    const next = () => step(i + 1)
    return link.handle === undefined ? next() : around(next, once => link.handle!(operation, once))
  }
  return step(0)
}

/**
 * Runs one middleware, and settles like `next` unless the middleware throws. Otherwise a mistake in it could acknowledge an append that was
 * never sent, or let a projection skip an event or apply it twice.
 */
async function around<Result>(
  next: (metadata?: Metadata) => Promise<Result>,
  middleware: (once: typeof next) => Promise<Result>
): Promise<Result> {
  const misuse = () => Promise.reject(new TypeError('Middleware must call next exactly once, or throw'))
  let result: Promise<Result> | undefined
  await middleware(metadata => {
    if (result !== undefined) return misuse()
    result = next(metadata)
    return result
  })
  result ??= misuse()
  return result
}

/** Starts long-lived work. If a handler starts it, it would otherwise inherit that handler's cause, trace and receipt. */
export function detached<Result>(task: () => Result): Result {
  return withoutCause(() => withoutTrace(task))
}

/** Keeps the prototype, because a message may be an instance of a class with getters. */
function withMetadata<Sent extends Message>(message: Sent, added: Metadata): Sent {
  const copy = { ...message, metadata: { ...added, ...message.metadata } }
  return Object.setPrototypeOf(copy, Object.getPrototypeOf(message))
}
