import { execFile } from 'node:child_process'
import { renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { shippedServer } from '../../test/support/shipped-server.js'
import { until } from '../../test/support/until.js'
import { closedLoop, timed } from '../measuring/load.js'
import { type Metric, quantile, ratioOf, type Series } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { CpuMeter, residentMegabytes } from '../measuring/usage.js'
import { Myelin } from '../systems/myelin.js'
import { addNode, backUp, scrubAll } from '../systems/myelin-operations.js'
import { type ConnectOptions, contextOf, withSystems } from '../systems/system.js'
import {
  compareSystems,
  EVENTS_PER_ENTITY,
  fill,
  openLoad,
  replayOf,
  WORKLOADS,
  type Workload
} from '../workloads.js'

const SMALL_EVENTS = 1_000_000
const RATIO_MAX = 1.3
/** A server has finished its background work if it uses less than this share of a core during a window. */
const IDLE = { share: 0.05, windowMs: 2000, deadlineMs: 3_600_000 }
/** The default rate would be all that a scrub's time shows. */
const PROPERTIES = { 'myelin.scrub.rate-max': '1GB' }
const exec = promisify(execFile)

/** One kind of context in two stores, the small one first. */
interface Stores {
  readonly run: Run
  readonly options: ConnectOptions
  readonly systems: readonly Myelin[]
  readonly sizes: readonly number[]
  /** Names a row. */
  titleOf(operation: string): string
}

export const scaleClassic = (run: Run) => scale(run, 'classic')
export const scaleDcb = (run: Run) => scale(run, 'DCB')

/** Compares a context of 100 million events with one of a million. */
async function scale(run: Run, kind: 'classic' | 'DCB'): Promise<void> {
  const sizes = [SMALL_EVENTS, run.overrides.events ?? 100_000_000]
  const options = { classic: kind === 'classic' }
  const starts = sizes.map(size => () => {
    const name = `${size.toLocaleString('en')} events`
    return Myelin.start({ name, contexts: [contextOf(options)], properties: PROPERTIES })
  })
  await withSystems(starts, async systems => {
    const stores = { run, options, systems, sizes, titleOf: (operation: string) => `${kind}: ${operation}` }
    await fillStores(stores)
    await compareRestarts(stores)
    await compareCalls(stores)
    await compareOperations(stores)
  })
}

async function fillStores({ run, options, systems, sizes, titleOf }: Stores): Promise<void> {
  // The aggregate index costs a lookup and two keys per pass and aggregate. With ten passes, the filling alone would take over two hours.
  const eventsPerPass = options.classic ? 2 : 1
  const series: Series[] = []
  for (const [i, system] of systems.entries()) {
    const rates = await fill(system, sizes[i]!, options, eventsPerPass)
    // It fails if a file is deleted meanwhile, but still prints the sum.
    const { stdout } = await exec('du', ['-sm', 'data'], { cwd: system.server().directory }).catch(
      error => error
    )
    const sample = { perSecond: quantile(rates.slice(-3), 0.5), megabytes: Number.parseInt(stdout, 10) }
    series.push({ name: system.name, samples: [sample] })
  }
  run.record(titleOf('the last three passes of the filling, and the size on disk'), series)
  await Promise.all(systems.map(untilIdle))
}

/** Waits for checkpoints, merges of the index, and the building of filters, and then for one more window. */
async function untilIdle({ name, pids }: Myelin): Promise<void> {
  const isIdle = async () => {
    const meter = new CpuMeter(pids)
    await delay(IDLE.windowMs)
    return meter.read().all < IDLE.share * 1000 * IDLE.windowMs
  }
  await until(`the server with ${name} is idle`, isIdle, IDLE.deadlineMs)
}

/** After a start, the first new entities make a context build its Bloom filter. Until then, each of them costs a search. */
async function buildFilters({ run, options, systems, titleOf }: Stores): Promise<void> {
  const series: Series[] = []
  for (const system of systems) {
    const load = (await openLoad(system, { ...WORKLOADS['append-64'], ...options }))!
    const startedMs = performance.now()
    const sample = await closedLoop(load, 2).finally(() => load.close())
    await untilIdle(system)
    const elapsedMs = performance.now() - startedMs - IDLE.windowMs
    series.push({ name: system.name, samples: [{ ...sample, elapsedMs }] })
  }
  run.record(titleOf('the first appends after a start, and the time until the filter is built'), series)
}

async function compareRestarts(stores: Stores): Promise<void> {
  const { run, options, systems, titleOf } = stores
  const restarts = systems.map(system => ({
    name: system.name,
    async measure() {
      await system.server().stop('SIGKILL')
      return timed(() => start(system, options))
    }
  }))
  check(run, await run.compare(titleOf('start after kill -9'), restarts, { warmUpSeconds: 0 }), 'elapsedMs')
}

async function compareCalls(stores: Stores): Promise<void> {
  const { run, options, systems, titleOf } = stores
  const compare = (workload: Workload, warmUpSeconds: number) =>
    compareSystems(
      run,
      systems,
      { ...workload, ...options, title: titleOf(workload.title) },
      { seconds: 1, warmUpSeconds }
    )
  const recordMemory = (title: string) =>
    run.record(
      titleOf(title),
      systems.map(({ name, pids }) => ({ name, samples: [{ megabytes: residentMegabytes(pids) }] }))
    )
  await Promise.all(systems.map(untilIdle))
  check(run, await compare({ ...WORKLOADS.replay, ...replayOf(SMALL_EVENTS) }, 2), 'perSecond')
  await buildFilters(stores)
  check(run, await compare(WORKLOADS['append-64'], 5), 'perSecond')
  check(run, await compare(WORKLOADS['append-1'], 5), 'perSecond')
  check(run, recordMemory('resident memory'), 'megabytes')
  // These have no limit, because only the small store fits in memory.
  for (const workload of [WORKLOADS['source-32'], WORKLOADS['source-1']]) await compare(workload, 10)
  recordMemory('resident memory, after the sources')
}

/** Their order keeps at most two copies of a store on the disk. */
async function compareOperations({ run, options, systems, sizes, titleOf }: Stores): Promise<void> {
  const folders = new Map<Myelin, string>()
  const operations: Record<string, (system: Myelin) => Promise<() => Promise<unknown>>> = {
    'a scrub': async system => () => scrubAll(system),
    'a backup to a directory': async system => async () =>
      folders.set(system, (await backUp(system, { folder: 'scale' })).folder),
    async 'its restore, until the node answers'(system) {
      await system.server().stop()
      const folder = join(system.server().directory, 'restored-from')
      renameSync(folders.get(system)!, folder)
      folders.set(system, folder)
      rmSync(join(system.server().directory, 'data'), { recursive: true })
      return () => restore(system, folder, options)
    },
    async "a new member's catch-up"(system) {
      rmSync(folders.get(system)!, { recursive: true })
      await system.cluster.start('new')
      return () => addNode(system, 'new', options)
    }
  }
  for (const [operation, prepare] of Object.entries(operations)) {
    const series: Series[] = []
    for (const [i, system] of systems.entries()) {
      const work = await prepare(system)
      // No operation should pay for the writes of the previous one.
      await exec('sync')
      const { elapsedMs } = await timed(work)
      series.push({ name: system.name, samples: [{ perSecond: (1000 * sizes[i]!) / elapsedMs, elapsedMs }] })
    }
    run.record(titleOf(operation), series)
  }
}

async function restore(system: Myelin, folder: string, options: ConnectOptions): Promise<void> {
  const [node] = system.nodes as [string]
  const { internal } = await system.cluster.ports(node)
  const identity = [`name=${node}`, 'hostname=localhost', `internal-port=${internal}`]
  const args = ['backup', 'restore', folder, ...identity.map(text => `--axoniq.axonserver.${text}`)]
  await exec(process.execPath, [shippedServer(), ...args], { cwd: system.server().directory })
  await start(system, options)
  const client = await system.connect(options)
  await client.source(0, EVENTS_PER_ENTITY).finally(() => client.close())
}

async function start(system: Myelin, options: ConnectOptions): Promise<void> {
  await system.startNode(0)
  await system.waitUntilServing(0, contextOf(options))
}

function check(run: Run, [small, large]: readonly Series[], metric: Metric): void {
  const ratio = ratioOf(large!, small!, metric)
  run.atMost('cost relative to the small store', metric === 'perSecond' ? 1 / ratio : ratio, RATIO_MAX)
}
