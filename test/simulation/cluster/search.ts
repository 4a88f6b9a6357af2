import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Rule } from '../world/violation.js'
import type { Patch } from './mutants/patch-hook.js'
import type { Trigger } from './triggers.js'

/** The budget within which every known failure and every mutant must be found. */
export const SEARCH_SEEDS = 100

/** A bug that the simulator must find. */
export interface Target {
  readonly rule: Rule
  /** Triggers that it needs, or that make it frequent. */
  readonly with: readonly Trigger[]
  /** A seed that has shown it. It is only tried first, because any change of the product shifts the traces. */
  readonly seed: number
  readonly patches?: readonly Patch[]
}

export interface SearchResult {
  /** Undefined: no seed has broken the rule. */
  readonly seed?: number
  readonly message: string
}

/** Tries the seed of the target, and then the seeds from 1 to `seeds`. Runs in a process of its own, which loads the patched product. */
export async function search(target: Target, seeds: number): Promise<SearchResult> {
  const main = fileURLToPath(new URL('search-main.js', import.meta.url))
  // Without the loaders of the test runner, whose hooks make promises several times slower.
  const env = { ...process.env, NODE_OPTIONS: '' }
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [main, JSON.stringify(target), String(seeds)],
    { env }
  )
  return JSON.parse(stdout) as SearchResult
}
