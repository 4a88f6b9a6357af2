import { existsSync, mkdirSync } from 'node:fs'
import { resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { ServerProcess } from '../../test/support/server-process.js'
import { comparisonText } from '../compare-servers.js'
import { median } from '../raft/stats.js'
import { FilledStore } from './filled-store.js'
import { AGGREGATES_AT_ONCE, writeHistory } from './history.js'

const LARGE_AGGREGATES = 1_000_000
const OPERATIONS_PER_ROUND = 1000
const WARM_UP_OPERATIONS = 5000
const FILTER_WAIT_SECONDS = 300
const CASES: Record<string, (store: FilledStore) => Promise<unknown>> = {
  'read an aggregate again': store => store.readAgain(),
  'read an aggregate for the first time': store => store.readFirstTime(),
  'first event of a new aggregate': store => store.appendToNew()
}

const { values } = parseArgs({
  options: {
    directory: { type: 'string' },
    checkout: { type: 'string' },
    rounds: { type: 'string', default: '15' }
  }
})
if (values.directory === undefined) {
  console.error('usage: npm run bench:years -- --directory PATH [--rounds N] [--checkout PATH]')
  process.exit(2)
}
const version = values.checkout === undefined ? {} : { checkout: resolve(values.checkout) }
const large = await startLarge(resolve(values.directory))
const small = new FilledStore(await ServerProcess.start(version), AGGREGATES_AT_ONCE)
try {
  console.log(`start: empty ${cpuText(small.cpuMicros())}, large ${cpuText(large.cpuMicros())}`)
  // The small store is not restarted, so its whole index stays in memory.
  await writeHistory(small.server.address, AGGREGATES_AT_ONCE)
  await buildFilter()
  for (const name of Object.keys(CASES)) await compare(name)
  console.log((await large.indexMetrics()).join('\n'))
} finally {
  await Promise.all([small.stop(), large.stop()])
  await small.server.remove()
}

/** Starts a server on the directory, filling it first if it does not exist. The measured process is always new, so its caches are cold. */
async function startLarge(directory: string): Promise<FilledStore> {
  if (!existsSync(directory)) {
    mkdirSync(directory, { recursive: true })
    const server = await ServerProcess.start({ ...version, directory })
    await writeHistory(server.address, LARGE_AGGREGATES)
    await server.stop()
  }
  return new FilledStore(await ServerProcess.start({ ...version, directory }), LARGE_AGGREGATES)
}

async function buildFilter(): Promise<void> {
  const before = large.cpuMicros()
  await large.microsFor(store => store.appendToNew(), OPERATIONS_PER_ROUND)
  for (let seconds = 0; (await large.indexMetrics()).some(line => /_ready.* 0/.test(line)); seconds++) {
    if (seconds === FILTER_WAIT_SECONDS) throw new Error(`the filter was not built:\n${large.server.output}`)
    await delay(1000)
  }
  console.log(`first appends and building the filter: ${cpuText(large.cpuMicros() - before)}`)
}

async function compare(name: string): Promise<void> {
  const sides = Object.entries({ small, large }).map(([name, store]) => ({
    name,
    store,
    rounds: [] as number[]
  }))
  for (const { store } of sides) await store.microsFor(CASES[name]!, WARM_UP_OPERATIONS)
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const { store, rounds } of round % 2 === 0 ? sides : sides.toReversed())
      rounds.push(await store.microsFor(CASES[name]!, OPERATIONS_PER_ROUND))
  }
  const results = sides.map(({ name, rounds }) => ({
    name,
    micros: median(rounds),
    ratio: median(rounds.map((micros, round) => micros / sides[0]!.rounds[round]!))
  }))
  console.log(comparisonText({ scenario: 'years', case: name, results }))
}

function cpuText(micros: number): string {
  return `${(micros / 1e6).toFixed(2)} s of CPU time`
}
