import { KNOWN_FAILURES, targetOf } from './cluster/known-failures.js'
import { CLUSTER_MUTANTS } from './cluster/mutants/mutants.js'
import { search, type Target } from './cluster/search.js'
import { hunt } from './mutants/hunt.js'
import { MUTANTS } from './mutants/mutants.js'
import { type RunOptions, readOptions, USAGE } from './options.js'
import { reportFailure } from './report.js'
import { RunSet } from './run-set.js'

/** Number of runs from which every kind of event must have occurred a minimum number of times. */
const SWARM_RUNS_MIN = 20

async function main(): Promise<number> {
  const options = readOptions()
  if (options.isHelp) {
    console.log(USAGE)
    return 0
  }
  if (options.searchesKnown)
    return searchAll(
      KNOWN_FAILURES.map(known => ({
        ...targetOf(known),
        name: known.trigger,
        description: known.description
      })),
      options
    )
  if (options.huntsMutants && options.level === 'cluster') return searchAll(CLUSTER_MUTANTS, options)
  return options.huntsMutants ? huntAll(options) : simulate(options)
}

async function simulate(options: RunOptions): Promise<number> {
  const set = new RunSet()
  const startedMs = performance.now()
  for (const request of options.requests()) {
    const result = await set.run(request)
    if (!options.isQuiet) console.log(`${request.level} seed ${request.seed}: ${result.hash}`)
    if (result.failure === undefined) continue
    await reportFailure(request, result, options.isQuiet)
    if (!options.keepsGoing) break
  }
  return summarize(set, options, performance.now() - startedMs)
}

function summarize(set: RunSet, { isSwarm }: RunOptions, durationMs: number): number {
  const { runs, steps, totals, failed } = set
  const counts = Object.entries(totals).map(([name, count]) => `${count} ${name}`)
  const perSecond = Math.round(steps / (durationMs / 1000))
  console.log(`${runs} runs, ${steps} steps (${perSecond}/s): ${counts.join(', ')}; ${failed} failed`)
  const tooFew = isSwarm && failed === 0 && runs >= SWARM_RUNS_MIN ? set.tooFew : []
  for (const message of tooFew) console.log(`too few: ${message}`)
  return failed + tooFew.length > 0 ? 1 : 0
}

async function huntAll(options: RunOptions): Promise<number> {
  let survivors = 0
  for (const mutant of MUTANTS) {
    const { foundBySeed, seeds, message } = await hunt(mutant, options)
    const outcome = foundBySeed === undefined ? `SURVIVED ${seeds} seeds` : `found by seed ${foundBySeed}`
    console.log(`${mutant.name}: ${mutant.description}\n  ${outcome}: ${message}`)
    if (foundBySeed === undefined) survivors++
  }
  console.log(`${MUTANTS.length - survivors} of ${MUTANTS.length} mutants were caught`)
  return survivors === 0 ? 0 : 1
}

async function searchAll(
  targets: readonly (Target & { name: string; description: string })[],
  { seeds, only }: RunOptions
): Promise<number> {
  let missed = 0
  for (const target of targets.filter(({ name }) => only.length === 0 || only.includes(name))) {
    const { seed, message } = await search(target, seeds)
    const outcome = seed === undefined ? `NOT FOUND in ${seeds} seeds` : `found by seed ${seed}`
    console.log(`${target.name}: ${target.description}\n  ${outcome}: ${message}`)
    if (seed === undefined) missed++
  }
  return missed === 0 ? 0 : 1
}

process.exitCode = await main()
