import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { defaultNumber } from '../../../src/kernel/index.js'
import { runMyelin } from '../../support/command-line.js'
import { until } from '../../support/until.js'
import { ManyContexts, NODES } from '../processes/many-contexts.js'
import { type Interval, quantile } from './evaluation.js'

const CONTEXTS = 20
/** The first node is never killed, so that a leak has the whole run to show. It also takes the backups. */
const [SURVIVOR, ...VICTIMS] = NODES
const DESCRIPTOR_SAMPLES = 9
/** Writing this to `clear_refs` resets the peak resident set size. See proc_pid_clear_refs(5). */
const RESET_PEAK = '5'
const CACHE_SIZE = 'myelin.event.read-cache-size'
const CACHE_INITIAL_BYTES = defaultNumber(CACHE_SIZE)
const FULL_FRACTION = 0.98
const BACKUP_DEADLINE_MS = 600_000

/** The cluster of the soak test, and what an operator and bad luck do to it. Every second context is a DCB context. */
export class SoakCluster extends ManyContexts {
  /** What has gone wrong without ending the run. */
  readonly failures: string[] = []
  #backups = 0
  #backup: Promise<void> | undefined

  constructor(intervalMs: number, hasGrowingCache: boolean) {
    super(CONTEXTS, {
      isDcb: index => index % 2 === 1,
      propertiesOf: node => ({
        'axoniq.axonserver.tags.node': node,
        // An hour must produce as many files as years do. A node keeps 128 segments open, and must reach that number before the baseline.
        'axoniq.axonserver.event.segment-size': '64KB',
        ...(!hasGrowingCache && { [CACHE_SIZE]: String(CACHE_INITIAL_BYTES) }),
        'myelin.scrub.interval': String(intervalMs)
      })
    })
  }

  /** Returns whether the read cache of the node that is never killed has reached its initial size. */
  async isCacheFull(): Promise<boolean> {
    return (await this.#metric(SURVIVOR, 'myelin.read.cache.used')) >= FULL_FRACTION * CACHE_INITIAL_BYTES
  }

  /** Starts a new period for the peak memory of each node. */
  resetPeaks(): void {
    for (const node of NODES) writeFileSync(`/proc/${this.nodes.server(node).pid}/clear_refs`, RESET_PEAK)
  }

  /** Kills the node whose turn it is, restarts it after `downMs`, and starts a backup. */
  async disrupt(index: number, downMs: number): Promise<void> {
    const victim = VICTIMS[index % VICTIMS.length]!
    await this.nodes.kill(victim)
    await delay(downMs)
    await this.start(victim)
    await this.ready(victim)
    await this.#recallClients(victim)
    // A backup is throttled on a busy node, so it may outlast the interval.
    this.#backup ??= this.#backUp().finally(() => {
      this.#backup = undefined
    })
  }

  /**
   * Returns the peak memory of each node since `resetPeaks`, and the median of its descriptors over `durationMs`. Both come from the
   * kernel: polling the metrics of the nodes would cost them enough time to dominate the p99.
   */
  async measure(durationMs: number): Promise<Pick<Interval, 'usage' | 'counters'>> {
    const usageOf = async (node: string) => {
      const { pid } = this.nodes.server(node)
      const proc = `/proc/${pid}`
      const samples: number[] = []
      for (let i = 0; i < DESCRIPTOR_SAMPLES; i++) {
        await delay(durationMs / DESCRIPTOR_SAMPLES)
        samples.push(readdirSync(`${proc}/fd`).length)
      }
      const peakBytes = 1024 * Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`${proc}/status`, 'utf8'))![1])
      const cacheBytes = await this.#metric(node, 'myelin.read.cache.used')
      const cacheGrowthBytes = Math.max(0, cacheBytes - CACHE_INITIAL_BYTES)
      const residentBytes = peakBytes - cacheGrowthBytes
      return [node, { pid, residentBytes, cacheGrowthBytes, descriptors: quantile(samples, 0.5) }] as const
    }
    return {
      usage: Object.fromEntries(await Promise.all(NODES.map(usageOf))),
      counters: {
        backups: this.#backups,
        scrubs: await this.#metric(SURVIVOR, 'myelin.scrub.passes'),
        'cache misses': await this.#metric(SURVIVOR, 'myelin.read.cache.misses'),
        'worker jobs': await this.#metric(SURVIVOR, 'myelin.read.workers.jobs')
      }
    }
  }

  /** Waits until no backup is running. */
  async awaitBackup(): Promise<void> {
    await until('the backup has ended', async () => this.#backup === undefined, BACKUP_DEADLINE_MS)
  }

  /** Adds to `failures` unless all stored data and the last backup are intact. No backup may be running. */
  async checkFiles(): Promise<void> {
    for (const node of NODES) await this.#succeeds(`the scrub of ${node}`, this.nodes.run(node, 'scrub'))
    const backup = join(this.nodes.server(SURVIVOR).directory, `soak/${this.#backups}`)
    await this.#succeeds('verifying the last backup', runMyelin(['backup', 'verify', backup]))
  }

  async #backUp(): Promise<void> {
    const number = this.#backups + 1
    const command = this.nodes.run(SURVIVOR, 'backup', 'create', `soak/${number}`, '--keep', '2')
    await this.#succeeds(`backup ${number}`, command)
    this.#backups = number
  }

  async #succeeds(what: string, command: ReturnType<typeof runMyelin>): Promise<void> {
    const { exitCode, output, errors } = await command
    if (exitCode !== 0) this.failures.push(`${what} exited with code ${exitCode}: ${output}${errors}`)
  }

  async #metric(node: string, name: string): Promise<number> {
    const response = await fetch(`${this.nodes.server(node).url}/actuator/metrics/${name}?diagnostic=true`)
    if (!response.ok) throw new Error(`${node} does not report ${name}: HTTP status ${response.status}`)
    return ((await response.json()) as { measurements: { value: number }[] }).measurements[0]!.value
  }

  /** Moves the clients that prefer a node back to it, so that the descriptors are comparable. */
  async #recallClients(home: string): Promise<void> {
    const clientIds = (await Promise.all(NODES.map(node => this.nodes.clients(node)))).flat()
    await this.nodes.recall(
      home,
      clientIds.filter(clientId => clientId.startsWith(`${home}/`))
    )
  }
}
