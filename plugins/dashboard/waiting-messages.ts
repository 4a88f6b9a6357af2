import type { Messaging } from '../../src/messaging/index.js'

/** Returns a function that counts the messages of one name queued on this node for a handler stream, which may be local or remote. */
export function countWaitingMessages({
  commands,
  queries
}: Messaging): (stream: object, name: string) => number {
  const counts = new Map<object | undefined, Map<string, number>>()
  const count = (stream: object | undefined, name: string) => {
    const byName = counts.get(stream) ?? new Map<string, number>()
    counts.set(stream, byName.set(name, (byName.get(name) ?? 0) + 1))
  }
  // All handlers on a remote node share one queue.
  for (const queue of new Set(Array.from(commands.allHandlers(), ({ queue }) => queue)))
    for (const { handler, head } of queue.waitingItems()) count(handler, head.name)
  for (const stream of new Set(Array.from(queries.handledQueries(), ({ stream }) => stream)))
    for (const { isWaiting, registration } of stream.tasks) if (isWaiting) count(stream, registration.query)
  return (stream, name) => counts.get(stream)?.get(name) ?? 0
}
