import type { Kernel } from '../kernel/index.js'

/** `EX_SOFTWARE` from sysexits.h. */
const UNEXPECTED_EXIT_CODE = 70

/**
 * Exits the process on an uncaught exception or unhandled rejection, because the process state is then unknown. Exiting is safe: it is
 * equivalent to a crash, and a crash loses no acknowledged data.
 */
export function exitOnUnexpectedErrors(kernel: Kernel): void {
  let isExiting = false
  process.on('uncaughtException', (error, origin) => {
    if (isExiting) return
    isExiting = true
    process.stderr.write(`${origin}: ${error instanceof Error ? error.stack : String(error)}\n`)
    kernel.log.error({ error, origin }, 'exiting because of an unexpected error')
    void kernel.logging.close().finally(() => process.exit(UNEXPECTED_EXIT_CODE))
  })
}
