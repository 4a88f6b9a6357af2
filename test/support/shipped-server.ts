import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { repository } from './repository.js'

/** The runner builds the bundle once for all files. */
let isCurrent = process.env.MYELIN_TEST_IS_BUNDLED === '1'

/** Returns the path of the shipped executable. It runs the bundle, so the first call rebuilds that if a source file has changed. */
export function shippedServer(): string {
  if (!isCurrent) execFileSync(process.execPath, [join(repository, 'scripts', 'bundle.mjs')])
  isCurrent = true
  return join(repository, 'bin', 'myelin.cjs')
}
