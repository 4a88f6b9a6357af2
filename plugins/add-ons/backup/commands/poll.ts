import { setTimeout } from 'node:timers/promises'
import type { NamedCommand } from '../../../../src/cli/index.js'

const POLL_MS = 250
/** A long timeout, because the node's work puts its disk under load and can slow down responses. */
const POLL_TIMEOUT_MS = 120_000
const POLLS_PER_LINE = 40

/**
 * Polls the status of work that a node has started, and returns the first for which `progressOf` is undefined. Until then, it prints the
 * progress from time to time. If the node cannot be asked, the error ends with `advice`.
 */
export async function pollUntilEnded<Status>(
  server: Parameters<NamedCommand['run']>[1],
  warn: (text: string) => void,
  work: { path: string; advice: string; progressOf(status: Status): string | undefined }
): Promise<Status> {
  for (let polls = 1; ; polls++) {
    await setTimeout(POLL_MS)
    const status = await server.get<Status>(work.path, POLL_TIMEOUT_MS).catch((error: Error) => {
      throw new Error(`${error.message}. ${work.advice}`, { cause: error })
    })
    const progress = work.progressOf(status)
    if (progress === undefined) return status
    if (polls % POLLS_PER_LINE === 0) warn(`${progress} so far`)
  }
}
