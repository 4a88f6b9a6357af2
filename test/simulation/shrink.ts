import { drawClusterConfig } from './cluster/cluster-config.js'
import { TRIGGER_DESCRIPTIONS } from './cluster/triggers.js'
import { runSeed, type SeedRequest } from './run-set.js'
import { drawConfig } from './world/config.js'
import { FAULT_DESCRIPTIONS, FAULTS } from './world/faults.js'

/** Shrinks a failing run: disables fault classes one at a time and then reduces the number of steps, as long as the run still fails. */
export async function shrink(request: SeedRequest): Promise<SeedRequest> {
  return shorten(await withoutFaults({ ...request, isTraced: false }))
}

/** Returns the fault classes that are enabled in a run, with their descriptions. */
export function enabledFaults(request: SeedRequest): Map<string, string> {
  if (request.level === 'cluster')
    return new Map([...drawClusterConfig(request).triggers].map(each => [each, TRIGGER_DESCRIPTIONS[each]]))
  const { faults } = drawConfig(request)
  return new Map(FAULTS.filter(each => faults[each]).map(each => [each, FAULT_DESCRIPTIONS[each]]))
}

async function withoutFaults(request: SeedRequest): Promise<SeedRequest> {
  let smallest = request
  for (const fault of enabledFaults(request).keys()) {
    const without = [...(smallest.without ?? []), fault]
    const smaller = { ...smallest, without }
    if (await fails(smaller)) smallest = smaller
  }
  return smallest
}

async function shorten(request: SeedRequest): Promise<SeedRequest> {
  const { atTick } = await runSeed(request)
  const steps = Math.min(request.steps, Math.max(1, atTick + 1))
  for (const shorter of [Math.ceil(steps / 4), Math.ceil(steps / 2), steps]) {
    const smaller = { ...request, steps: shorter }
    if (await fails(smaller)) return smaller
  }
  return request
}

async function fails(request: SeedRequest): Promise<boolean> {
  return (await runSeed(request)).failure !== undefined
}

/** Returns the command line that reproduces a run. */
export function reproCommand({
  level,
  seed,
  steps,
  profile,
  storage,
  without,
  with: forced = []
}: SeedRequest): string {
  const args = [`npm run simulate -- --level ${level} --seed ${seed} --seeds 1 --steps ${steps}`]
  if (profile !== undefined) args.push(`--profile ${profile}`)
  if (storage !== undefined) args.push(`--storage ${storage}`)
  if (without !== undefined && without.length > 0) args.push(`--without ${without.join(',')}`)
  if (forced.length > 0) args.push(`--with ${forced.join(',')}`)
  return args.join(' ')
}
