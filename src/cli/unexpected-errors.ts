import type { Kernel } from '../kernel/index.js'

/** `EX_SOFTWARE` of sysexits.h */
const UNEXPECTED_EXIT_CODE = 70

/**
 * After an uncaught error or an unhandled rejection, the state of the process is unknown. It therefore ends as in a crash, which loses
 * nothing that was confirmed.
 */
export function endOnUnexpectedErrors(kernel: Kernel): void {
  let isEnding = false
  process.on('uncaughtException', (error, origin) => {
    if (isEnding) return
    isEnding = true
    process.stderr.write(`${origin}: ${error instanceof Error ? error.stack : String(error)}\n`)
    kernel.log.error({ error, origin }, 'an unexpected error ends the process')
    void kernel.logging.close().finally(() => process.exit(UNEXPECTED_EXIT_CODE))
  })
}
