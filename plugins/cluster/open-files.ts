import type { Administration } from '../../src/cluster/index.js'
import type { Logger } from '../../src/kernel/index.js'
import { contextBudget, fileDescriptorLimit } from '../../src/wire/index.js'

/** Logs a single warning once this node stores more contexts than its open-file limit safely allows. */
export function warnOnOpenFileLimit(
  administration: Pick<Administration, 'onChange'>,
  countContexts: () => number,
  log: Logger
): void {
  let hasWarned = false
  const check = () => {
    if (hasWarned || countContexts() <= contextBudget()) return
    hasWarned = true
    log.warn(
      { contexts: countContexts(), openFilesMax: fileDescriptorLimit() },
      'this node may run out of open files, because each context keeps one open; raise the limit (ulimit -n, LimitNOFILE) to 65536'
    )
  }
  administration.onChange(check)
  check()
}
