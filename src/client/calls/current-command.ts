/** Tells an append which idempotent command it is made for, without the handler passing anything on (ADR 61). */
import { AsyncLocalStorage } from 'node:async_hooks'

/** What the server adds to the id of a command that an idempotency rule names. */
const MARK = /~myelin~[\w-]{60}$/

/** Shared by all clients, because a handler may append through another one. It costs nothing until the first marked command arrives. */
const current = new AsyncLocalStorage<{ markedId: string | undefined }>()

/** Runs the handler of the command that was delivered under `id`. It receives the id that the caller has chosen. */
export async function handling(id: string, handler: (originalId: string) => unknown): Promise<unknown> {
  const markAt = id.search(MARK)
  if (markAt < 0) return outsideCommand(() => handler(id))
  const command: { markedId: string | undefined } = { markedId: id }
  try {
    return await current.run(command, handler, id.slice(0, markAt))
  } finally {
    // Timers that the handler has started inherit its context, but their appends are not the command's.
    command.markedId = undefined
  }
}

/** Runs a handler of other messages. If a command's handler has started it, its appends would otherwise take that command's receipt. */
export function outsideCommand<Result>(task: () => Result): Result {
  return currentCommandId() === undefined ? task() : current.run({ markedId: undefined }, task)
}

/** Returns the marked id of the command whose handler is running, if there is one. */
export function currentCommandId(): string | undefined {
  return current.getStore()?.markedId
}
