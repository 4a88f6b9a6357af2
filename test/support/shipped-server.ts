import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { repository } from './repository.js'

let isCurrent = false

/** The executable of the server, as people run it. It starts the bundle, so that is first made again if a source has changed. */
export function shippedServer(): string {
  if (!isCurrent) execFileSync(process.execPath, [join(repository, 'scripts', 'bundle.mjs')])
  isCurrent = true
  return join(repository, 'bin', 'myelin.cjs')
}
