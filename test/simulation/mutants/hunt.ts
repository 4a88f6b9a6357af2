import { runNode } from '../node/run-node.js'
import { drawConfig } from '../world/config.js'
import type { Fault } from '../world/faults.js'
import { PROFILE_SETTINGS } from '../world/profiles.js'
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

/** Runs up to `seeds` seeds in order, until one catches the mutant. Seeds that lack the fault class that the mutant needs are skipped. */
export async function hunt(mutant: Mutant, { seeds, steps, without = [] }: HuntOptions): Promise<HuntResult> {
  const { profile, storage, requiredFault } = mutant
  if (requiredFault !== undefined && PROFILE_SETTINGS[profile].never.includes(requiredFault))
    throw new Error(`${mutant.name} needs the fault ${requiredFault}, which the profile ${profile} never has`)
  for (let seed = 1, runs = 0; runs < seeds; seed++) {
    if (requiredFault !== undefined && !drawConfig({ seed, steps, profile }).faults[requiredFault]) continue
    runs++
    const { failure } = await runNode(drawConfig({ seed, steps, profile, without }), {
      storage,
      hooks: mutant.hooks()
    })
    if (failure !== undefined) return { foundBySeed: seed, seeds: runs, message: firstLine(failure) }
  }
  return { foundBySeed: undefined, seeds, message: 'every run passed' }
}

function firstLine(failure: unknown): string {
  const text = failure instanceof Error ? failure.message : String(failure)
  return text.split('\n')[0]!
}
