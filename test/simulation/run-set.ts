import { runCluster } from './cluster/run-cluster.js'
import { runCore } from './core/run-core.js'
import type { Storage } from './node/node-config.js'
import { runNode } from './node/run-node.js'
import { type ConfigRequest, drawConfig } from './world/config.js'
import type { RunCounts, RunResult } from './world/run-result.js'

/**
 * How much of the system a run simulates.
 * - `core`: the consensus core on simulated disks.
 * - `node`: the consensus driver, in some runs with the journal, checkpoints and the event store.
 * - `cluster`: complete servers with clients and an operator.
 */
export type Level = 'core' | 'node' | 'cluster'

export interface SeedRequest extends ConfigRequest {
  readonly level: Level
  /** At level `cluster`, the triggers to enable and make more frequent. */
  readonly with?: readonly string[]
  /** At level `cluster`, whether to print a trace of the run. */
  readonly isTraced?: boolean
  /** The storage to use at level `node`. By default the seed chooses it. */
  readonly storage?: Storage
}

export type CountTotals = { -readonly [Name in keyof RunCounts]-?: number }

export function runSeed(request: SeedRequest): Promise<RunResult> {
  const { level, storage } = request
  if (level === 'cluster') return runCluster(request, request.isTraced ? console.log : undefined)
  const config = drawConfig(request)
  return level === 'core' ? runCore(config) : runNode(config, storage === undefined ? {} : { storage })
}

/** Runs seeds and accumulates their statistics. */
export class RunSet {
  runs = 0
  /** Number of runs at level `node`. */
  nodeRuns = 0
  /** Number of runs at level `cluster`. */
  clusterRuns = 0
  steps = 0
  failed = 0
  readonly totals: CountTotals = {
    elections: 0,
    commits: 0,
    confChanges: 0,
    snapshots: 0,
    crashes: 0,
    messages: 0,
    reads: 0,
    appends: 0,
    diskErrors: 0,
    losses: 0,
    updates: 0,
    watchedContexts: 0
  }

  async run(request: SeedRequest): Promise<RunResult> {
    const result = await runSeed(request)
    this.runs++
    if (request.level === 'node') this.nodeRuns++
    if (request.level === 'cluster') this.clusterRuns++
    this.steps += request.steps
    if (result.failure !== undefined) this.failed++
    for (const name of Object.keys(this.totals) as (keyof RunCounts)[])
      this.totals[name] += result.counts[name] ?? 0
    return result
  }

  /** Describes each kind of event that occurred too rarely. A simulator that produces no elections, for example, is broken. */
  get tooFew(): string[] {
    const { runs, steps, nodeRuns, clusterRuns, totals: had } = this
    const least = {
      elections: runs,
      commits: steps / 20,
      confChanges: runs / 4,
      snapshots: runs / 8,
      crashes: runs / 2,
      reads: runs,
      diskErrors: Math.floor(nodeRuns / 10),
      losses: Math.floor(nodeRuns / 12),
      updates: Math.floor(nodeRuns / 2),
      watchedContexts: Math.floor(clusterRuns / 2)
    }
    return (Object.keys(least) as (keyof typeof least)[])
      .filter(name => had[name] < least[name])
      .map(name => `${had[name]} ${name} in ${runs} runs, expected at least ${Math.ceil(least[name])}`)
  }
}
