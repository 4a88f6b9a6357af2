import { writeSync } from 'node:fs'
import { reasonOf } from './kernel-error.js'
import type { Logger } from './logger.js'
import { token } from './token.js'

/** Ends the process for a plugin that must not go on, for example because it is uncertain what a disk has stored. */
export interface Fatal {
  /**
   * Writes the reason to the log and to standard error, and ends the process with code 99. No plugin is stopped, and no other work
   * runs meanwhile, so nothing is written or confirmed after this call.
   */
  end(reason: string, error: unknown): never
}

export const Fatal = token<Fatal>('kernel/Fatal@1')

const EXIT_CODE = 99
const WRITE_ATTEMPTS_MAX = 100
const WRITE_PAUSE_MS = 10

export function processFatal(log: Logger): Fatal {
  return {
    end(reason, error) {
      // Log files have the line at once. For a slow console it waits in memory, and would be lost.
      log.error({ error }, reason)
      writeBlocking(`${reason} (${reasonOf(error)})\n`)
      process.exit(EXIT_CODE)
    }
  }
}

/** Waits up to a second for a full pipe, without returning to the event loop. */
function writeBlocking(line: string): void {
  let rest = Buffer.from(line)
  for (let attempt = 0; attempt < WRITE_ATTEMPTS_MAX && rest.length > 0; attempt++) {
    try {
      rest = rest.subarray(writeSync(process.stderr.fd, rest))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') return
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, WRITE_PAUSE_MS)
    }
  }
}
