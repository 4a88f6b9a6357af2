import { runNode } from '../node/run-node.js'
import { drawConfig } from '../world/config.js'
import type { Fault } from '../world/faults.js'
import type { Mutant } from './mutant.js'

export interface HuntResult {
  /** The first seed that caught the mutant, or undefined if none did. */
  readonly foundBySeed: number | undefined
  readonly seeds: number
  readonly message: string
}

export interface HuntOptions {
  readonly seeds: number
  readonly steps: number
  /** Fault classes to disable. */
  readonly without?: readonly Fault[]
}

/** Runs seeds in order, starting at 1, until one catches the mutant. */
export async function hunt(mutant: Mutant, { seeds, steps, without = [] }: HuntOptions): Promise<HuntResult> {
  const { profile, storage } = mutant
  for (let seed = 1; seed <= seeds; seed++) {
    const { failure } = await runNode(drawConfig({ seed, steps, profile, without }), {
      storage,
      hooks: mutant.hooks()
    })
    if (failure !== undefined) return { foundBySeed: seed, seeds: seed, message: firstLine(failure) }
  }
  return { foundBySeed: undefined, seeds, message: 'every run passed' }
}

function firstLine(failure: unknown): string {
  const text = failure instanceof Error ? failure.message : String(failure)
  return text.split('\n')[0]!
}
