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
    return link.send === undefined ? next() : link.send({ kind, messages }, next)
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
    return link.handle === undefined ? step(i + 1) : link.handle(operation, () => step(i + 1))
  }
  return step(0)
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
