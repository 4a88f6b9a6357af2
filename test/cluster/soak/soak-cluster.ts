import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { runMyelin } from '../../support/cluster-processes.js'
import { ManyContexts, NODES } from '../processes/many-contexts.js'
import { type Interval, quantile } from './evaluation.js'

const CONTEXTS = 20
/** The first node is never killed, so that a leak has the whole run to show. It also takes the backups. */
const [SURVIVOR, ...VICTIMS] = NODES
/** The fractions of an interval for which the killed node stays down, and over which memory and descriptors are sampled. */
const DOWN_FRACTION = 0.1
const SAMPLING_FRACTION = 0.2
const SAMPLES = 9

/** The cluster of the soak test, and what an operator and bad luck do to it. Every second context is a DCB context. */
export class SoakCluster extends ManyContexts {
  /** The number of backups that have been started. */
  backups = 0
  #backup: ReturnType<typeof runMyelin> | undefined
  #isBackingUp = false

  constructor(private readonly intervalMs: number) {
    super(CONTEXTS, {
      isDcb: index => index % 2 === 1,
      propertiesOf: node => ({
        'axoniq.axonserver.tags.node': node,
        // Clients must be back on their preferred nodes before the descriptors are counted.
        'axoniq.axonserver.cluster.rebalance-interval': '1',
        'axoniq.axonserver.cluster.balancing-rate': '1000',
        'axoniq.axonserver.event.segment-size': '256KB',
        'myelin.scrub.interval': String(intervalMs)
      })
    })
  }

  /** Kills and restarts a node, starts a backup, and measures the nodes. Takes one interval. */
  async runInterval(index: number): Promise<Interval['usage']> {
    const samplingMs = performance.now() + (1 - SAMPLING_FRACTION) * this.intervalMs
    const victim = VICTIMS[index % VICTIMS.length]!
    await this.nodes.kill(victim)
    await delay(DOWN_FRACTION * this.intervalMs)
    await this.start(victim)
    await this.ready(victim)
    // A backup is throttled on a busy node, so it may outlast the interval.
    if (!this.#isBackingUp) await this.#startBackup()
    await delay(Math.max(0, samplingMs - performance.now()))
    return Object.fromEntries(await Promise.all(NODES.map(async node => [node, await this.#sample(node)])))
  }

  /** Throws unless scrubbing has run in the background, and all stored data and the last backup are intact. */
  async checkFiles(): Promise<void> {
    await this.#checkBackup()
    if (!((await this.#metric(SURVIVOR, 'myelin.scrub.bytes')) > 0))
      throw new Error(`${SURVIVOR} has not scrubbed anything`)
    for (const node of NODES) check(`the scrub of ${node}`, await this.nodes.run(node, 'scrub'))
    const backup = join(this.nodes.server(SURVIVOR).directory, `soak/${this.backups}`)
    check('verifying the backup', await runMyelin(['backup', 'verify', backup]))
  }

  async #startBackup(): Promise<void> {
    await this.#checkBackup()
    this.#isBackingUp = true
    this.#backup = this.nodes
      .run(SURVIVOR, 'backup', 'create', `soak/${++this.backups}`, '--keep', '2')
      .finally(() => {
        this.#isBackingUp = false
      })
  }

  async #checkBackup(): Promise<void> {
    if (this.#backup !== undefined) check(`backup ${this.backups}`, await this.#backup)
  }

  /** Returns medians, because a single sample depends on when the garbage was last collected. */
  async #sample(node: string): Promise<Interval['usage'][string]> {
    const bytes: number[] = []
    const descriptors: number[] = []
    for (let i = 0; i < SAMPLES; i++) {
      await delay((SAMPLING_FRACTION * this.intervalMs) / SAMPLES)
      bytes.push(await this.#metric(node, 'myelin.process.resident'))
      descriptors.push(await this.#metric(node, 'process.files.open'))
    }
    return { residentBytes: quantile(bytes, 0.5), descriptors: quantile(descriptors, 0.5) }
  }

  async #metric(node: string, name: string): Promise<number> {
    const response = await fetch(`${this.nodes.server(node).url}/actuator/metrics/${name}`)
    if (!response.ok) throw new Error(`${node} does not report ${name}: HTTP status ${response.status}`)
    return ((await response.json()) as { measurements: { value: number }[] }).measurements[0]!.value
  }
}

function check(what: string, { exitCode, output, errors }: Awaited<ReturnType<typeof runMyelin>>): void {
  if (exitCode !== 0) throw new Error(`${what} failed with exit code ${exitCode}: ${output}${errors}`)
}
