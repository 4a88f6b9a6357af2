import type { SeedRequest } from './run-set.js'
import { commandOf, faultsOf, shrink } from './shrink.js'
import { drawConfig } from './world/config.js'
import type { RunResult } from './world/run-result.js'

/** Prints the broken rule and the command that reproduces it. */
export async function reportFailure(
  request: SeedRequest,
  result: RunResult,
  isQuiet: boolean
): Promise<void> {
  const profile = request.level === 'cluster' ? '' : `, profile ${drawConfig(request).profile}`
  console.log(
    `${request.level} seed ${request.seed}${profile}, tick ${result.atTick}: ${words(result.failure, isQuiet)}`
  )
  console.log(`  again: ${commandOf(request)}`)
  if (isQuiet) return
  const smallest = await shrink(request)
  console.log(`  smaller: ${commandOf(smallest)}`)
  for (const [fault, description] of faultsOf(smallest))
    console.log(`    still there: ${fault}: ${description}`)
}

function words(failure: unknown, isQuiet: boolean): string {
  if (!(failure instanceof Error)) return String(failure)
  return isQuiet ? failure.message : (failure.stack ?? failure.message)
}
