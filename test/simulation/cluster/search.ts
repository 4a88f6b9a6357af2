import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Invariant } from '../world/violation.js'
import type { Patch } from './mutants/patch-hook.js'
import type { Trigger } from './triggers.js'

/** Number of seeds within which every known failure and every mutant must be found. */
export const SEARCH_SEEDS = 100

/** A bug that the simulator must find. */
export interface Target {
  /** The invariant that the bug must violate. By default any violation counts. */
  readonly invariant?: Invariant | undefined
  /** Triggers that the bug needs, or that make it more likely. */
  readonly with: readonly Trigger[]
  /** Whether to disable all other triggers, because they would mask the bug. */
  readonly isExclusive?: boolean
  /** A seed that has reproduced the bug. It is only a hint to try first, because any code change can shift the traces. */
  readonly seed: number
  readonly patches?: readonly Patch[] | undefined
}

export interface SearchResult {
  /** The seed that violated the invariant, or undefined if none did. */
  readonly seed?: number
  readonly message: string
}

/**
 * Tries the target's seed, and then the seeds from 1 to `seeds`. A seed that fails with the patches counts only if it passes without them.
 */
export async function search(target: Target, seeds: number): Promise<SearchResult> {
  const result = await searchInProcess(target, seeds)
  if (result.seed === undefined || target.patches === undefined) return result
  const control = await searchInProcess(
    { ...target, seed: result.seed, invariant: undefined, patches: undefined },
    0
  )
  return control.seed === undefined
    ? result
    : { message: `seed ${control.seed} also fails without the patches: ${control.message}` }
}

/** Runs the search in a child process, which can load the patched code. */
async function searchInProcess(target: Target, seeds: number): Promise<SearchResult> {
  const main = fileURLToPath(new URL('search-main.js', import.meta.url))
  // Drops the test runner's loaders, whose hooks make promises several times slower.
  const env = { ...process.env, NODE_OPTIONS: '' }
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [main, JSON.stringify(target), String(seeds)],
    { env }
  )
  return JSON.parse(stdout) as SearchResult
}
