import type { SeedRequest } from './run-set.js'
import { enabledFaults, reproCommand, shrink } from './shrink.js'
import { drawConfig } from './world/config.js'
import type { RunResult } from './world/run-result.js'

/** Prints the violated invariant and the command that reproduces it. Unless quiet, also shrinks the run. */
export async function reportFailure(
  request: SeedRequest,
  result: RunResult,
  isQuiet: boolean
): Promise<void> {
  const profile = request.level === 'cluster' ? '' : `, profile ${drawConfig(request).profile}`
  console.log(
    `${request.level} seed ${request.seed}${profile}, tick ${result.atTick}: ${describeFailure(result.failure, isQuiet)}`
  )
  console.log(`  reproduce: ${reproCommand(request)}`)
  if (isQuiet) return
  const smallest = await shrink(request)
  console.log(`  shrunk: ${reproCommand(smallest)}`)
  for (const [fault, description] of enabledFaults(smallest))
    console.log(`    still enabled: ${fault}: ${description}`)
}

function describeFailure(failure: unknown, isQuiet: boolean): string {
  if (!(failure instanceof Error)) return String(failure)
  return isQuiet ? failure.message : (failure.stack ?? failure.message)
}
