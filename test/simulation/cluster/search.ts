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
  /** Absent: any rule. */
  readonly rule?: Rule | undefined
  /** Triggers that it needs, or that make it frequent. */
  readonly with: readonly Trigger[]
  /** All other triggers are off, because they would hide it. */
  readonly isExclusive?: boolean
  /** A seed that has shown it. It is only tried first, because any change of the product shifts the traces. */
  readonly seed: number
  readonly patches?: readonly Patch[] | undefined
}

export interface SearchResult {
  /** Undefined: no seed has broken the rule. */
  readonly seed?: number
  readonly message: string
}

/** Tries the seed of the target, and then the seeds from 1 to `seeds`. A seed that fails with patches must pass without them. */
export async function search(target: Target, seeds: number): Promise<SearchResult> {
  const result = await searchInProcess(target, seeds)
  if (result.seed === undefined || target.patches === undefined) return result
  const control = await searchInProcess(
    { ...target, seed: result.seed, rule: undefined, patches: undefined },
    0
  )
  return control.seed === undefined
    ? result
    : { message: `seed ${control.seed} also fails without the patches: ${control.message}` }
}

/** A process of its own can load the patched product. */
async function searchInProcess(target: Target, seeds: number): Promise<SearchResult> {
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
