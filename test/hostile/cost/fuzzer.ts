import type { Random } from '../support/random.js'
import { pause } from '../support/server-monitor.js'
import {
  type Attack,
  type FloodSize,
  floodSizeFor,
  type Launched,
  MIB,
  type Target,
  waitAtMost
} from './attack.js'
import { erasureTarget } from './erasure-target.js'
import { Fixture, type FixtureOptions } from './fixture.js'
import { grpcTargets, heldQueryTargets } from './grpc-targets.js'
import { httpTargets } from './http-targets.js'
import { parkingTarget } from './parking-target.js'
import { pluginTargets } from './plugin-targets.js'
import type { Reading } from './probe.js'

export interface FuzzerOptions extends FixtureOptions {
  readonly random: Random
  /** Whether every flood has the full size, even if a small one has shown that it costs little. */
  readonly isExhaustive?: boolean
  /** The probability with which each attack of a kind is chosen. */
  readonly shares: Readonly<Record<Attack['kind'], number>>
  /** Selects attacks by `TARGET: ATTACK`. */
  readonly only?: RegExp | undefined
  /** Skips the targets before the one with this name, to resume a run. */
  readonly from?: string | undefined
  /** Receives one line per attack. */
  readonly log?: (line: string) => void
}

export interface Report {
  readonly targets: number
  readonly attacks: number
  readonly bystanderRounds: number
  /** Each bound that was exceeded, as `TARGET: ATTACK: what happened`. */
  readonly findings: readonly string[]
}

const REQUEST_STALL_MS_MAX = 100
/** One event loop iteration serves many requests of a flood. */
const FLOOD_STALL_MS_MAX = 1000
/** A stall is a finding only if it occurs every time. Compilation, garbage collection and a busy neighboring core cause some too. */
const STALL_ATTEMPTS = 5
/** A flood is first sent at the size for this memory limit. It is sent at full size only if the trial reaches one of the thresholds. */
const TRIAL = {
  memoryBytesMax: 32 * MIB,
  liveBytes: 16 * MIB,
  chargedBytes: 64 * MIB,
  unchargedBytes: 8 * MIB,
  stallMs: 400
}
const SMALLEST_FLOOD: FloodSize = { calls: 1, bytes: MIB, durationMs: 500 }
/** Returns the resident memory that the process may have, given `myelin.admission.memory-max`. With the default, it is 1,000 MB. */
const residentBytesMax = (memoryBytesMax: number) =>
  Math.max(memoryBytesMax + 512 * MIB, 2.5 * memoryBytesMax)
/** Live memory that a flood may add without being charged for it, such as caches and writes that await a checkpoint. */
const UNCHARGED_BYTES_MAX = 128 * MIB
/** The charge for the bystander's calls and for the request for the metrics varies by less than this. */
const IDLE_TOLERANCE_BYTES = 128 * 1024
/** If a flood's connection is lost in the middle of an HTTP body, the node may notice only when the request times out after a minute. */
const RELEASE_TIMEOUT_MS = 75_000
const ATTACK_TIMEOUT_MS = 300_000
/** How a call of a flood may end, apart from how it ends when it is alone. An eviction may close the connection, or interrupt a write. */
const OUTCOMES_UNDER_LOAD = ['OK', 'AXONIQ-1900', 'AXONIQ-10003', 'HTTP 429', 'closed']
/** A flood of messages on one stream may also exceed the limits of a message or a transaction. */
const TOO_LARGE = ['too large', 'AXONIQ-2001', 'AXONIQ-2002']
/** The errors with which these methods reject a duplicate, which only a flood produces. */
const DUPLICATE_ERRORS: Readonly<Record<string, string>> = {
  'admin.ApplicationAdminService/DeleteApplication': 'AXONIQ-1300',
  'admin.ContextAdminService/CreateContext': 'AXONIQ-1304',
  'admin.ContextAdminService/DeleteContext': 'AXONIQ-1302',
  'event.EventStore/AppendEvent': 'AXONIQ-2000',
  'event.EventStore/AppendEvent on DCB': 'AXONIQ-2000',
  'event.EventTransformationService/StartTransformation': 'AXONIQ-0001',
  'myelin.Receipts/Append on DCB': 'AXONIQ-2010',
  'query.QueryService/Subscription': 'AXONIQ-5007',
  'streams.PersistentStreamService/OpenStream': 'AXONIQ-2311'
}
const DENIALS = ['AXONIQ-1000', 'AXONIQ-1001', 'HTTP 401', 'HTTP 403']
/** These methods also respond with a denial if the credentials in the request are wrong. */
const CHECKS_CREDENTIALS = /AuthenticationService/

const megabytes = (bytes: number) => `${Math.round(bytes / MIB)} MB`

/** Attacks every gRPC method and HTTP route of one node, and reports each bound that the node exceeds. See README.md. */
export async function fuzzCosts(options: FuzzerOptions): Promise<Report> {
  const fixture = new Fixture(options)
  await fixture.start()
  try {
    return await new Fuzzer(fixture, options).run()
  } finally {
    await fixture.stop()
  }
}

class Fuzzer {
  readonly #findings: string[] = []
  #attacks = 0
  #idleBytes = 0
  /** Whether the most recent flood has reached one of the thresholds of `TRIAL`. */
  #wasExpensive = false

  constructor(
    private readonly fixture: Fixture,
    private readonly options: FuzzerOptions
  ) {}

  async run(): Promise<Report> {
    const { fixture } = this
    const { random, shares, only, from, isCluster } = this.options
    const all = [
      ...(await httpTargets(fixture)),
      ...grpcTargets(fixture),
      ...heldQueryTargets(fixture),
      parkingTarget(fixture),
      erasureTarget(fixture)
    ]
    // An administrator would take the cluster apart.
    const targets = isCluster
      ? [...pluginTargets(fixture), ...all.filter(({ attacker }) => attacker !== 'ADMIN')]
      : all
    const first = from === undefined ? 0 : targets.findIndex(({ name }) => name === from)
    if (first < 0) throw new Error(`No target is named ${from}`)
    this.#idleBytes = await fixture.chargedBytes()
    await fixture.probe('idle')
    for (const target of targets.slice(first)) {
      const isSelected = ({ name }: Attack) => only?.test(`${target.name}: ${name}`) ?? true
      const attacks = target.attacks.filter(
        attack => random.chance(shares[attack.kind]) && isSelected(attack)
      )
      if (attacks.length === 0 && !isSelected(target.example)) continue
      const expected = new Set(
        OUTCOMES_UNDER_LOAD.concat(DUPLICATE_ERRORS[target.name.replace(' with a rule', '')] ?? [])
      )
      for (const attack of [target.example, ...attacks]) await this.#escalate(target, attack, expected)
    }
    this.#findings.push(...(await this.#checkReleased()))
    return {
      targets: targets.length,
      attacks: this.#attacks,
      bystanderRounds: fixture.bystander.rounds,
      findings: this.#findings
    }
  }

  /** Runs one attack. A flood at full size takes up to half a minute and costs most targets nothing, so a small trial comes first. */
  async #escalate(target: Target, attack: Attack, expected: Set<string>): Promise<void> {
    const { memoryBytesMax, isExhaustive } = this.options
    this.#attacks++
    if (attack.kind === 'flood' && !isExhaustive && memoryBytesMax > TRIAL.memoryBytesMax) {
      const trial = { ...attack, name: `${attack.name} (trial)` }
      await this.#try(target, trial, floodSizeFor(TRIAL.memoryBytesMax), expected)
      if (!this.#wasExpensive) return
    }
    await this.#try(target, attack, floodSizeFor(memoryBytesMax), expected)
  }

  /** Runs one attack and records its findings. Replaces the node if the attack has damaged it, so that the next one is not blamed. */
  async #try(target: Target, attack: Attack, size: FloodSize, expected: Set<string>): Promise<void> {
    const { fixture } = this
    const problems: string[] = []
    const damage: string[] = []
    try {
      const run = this.#run(target, attack, size, expected, { problems, damage })
      if (!(await waitAtMost(ATTACK_TIMEOUT_MS, run))) damage.push('the node does not respond')
    } catch (error) {
      await waitAtMost(1000, fixture.server.exited)
      damage.push(
        fixture.server.exitCode === null
          ? String(error)
          : `the node exited: ${fixture.server.output.slice(-1000)}`
      )
    }
    for (const monitor of fixture.monitors) {
      monitor.read()
      const [entry] = monitor.findings.splice(0)
      if (entry !== undefined) problems.push(`the log reports a bug: ${entry.slice(0, 1000)}`)
    }
    if (fixture.bystander.failures.length > 0)
      damage.push(`a call of the other tenant failed: ${fixture.bystander.failures[0]}`)
    for (const problem of [...problems, ...damage]) {
      this.#findings.push(`${target.name}: ${attack.name}: ${problem}`)
      this.options.log?.(`FINDING ${this.#findings.at(-1)}`)
    }
    if (damage.length === 0) return
    await fixture.stop()
    await fixture.start()
    await fixture.probe('idle')
  }

  async #run(
    target: Target,
    attack: Attack,
    size: FloodSize,
    expected: Set<string>,
    { problems, damage }: Record<'problems' | 'damage', string[]>
  ): Promise<void> {
    const isFlood = attack.kind === 'flood'
    const stallMsMax = isFlood ? FLOOD_STALL_MS_MAX : REQUEST_STALL_MS_MAX
    // A padded request may be invalid in a way that no other attack is.
    if (isFlood)
      for (const outcome of (
        await this.#measureRequest(attack.launchOne?.() ?? attack.launch(SMALLEST_FLOOD))
      ).outcomes)
        expected.add(outcome)
    let stallMs = Number.POSITIVE_INFINITY
    for (
      let attempt = 0;
      attempt < STALL_ATTEMPTS && stallMs > stallMsMax && damage.length === 0;
      attempt++
    ) {
      const cost = isFlood
        ? await this.#measureFlood(attack, size)
        : await this.#measureRequest(attack.launch(size))
      const { outcomes, peakResidentBytes, summary } = cost
      stallMs = cost.stallMs
      this.options.log?.(
        `${target.name}: ${attack.name}: ${outcomes.join(', ') || 'open'}; stall ${Math.round(stallMs)} ms, resident ${megabytes(peakResidentBytes)}${summary}`
      )
      damage.push(...cost.damage)
      if (peakResidentBytes > residentBytesMax(this.options.memoryBytesMax))
        damage.push(`the node had ${megabytes(peakResidentBytes)} of resident memory`)
      if (attempt > 0) continue
      if (
        attack === target.example &&
        !CHECKS_CREDENTIALS.test(target.name) &&
        outcomes.some(outcome => DENIALS.includes(outcome))
      )
        problems.push(`the role ${target.attacker} was denied, so the attacks would test nothing`)
      if (attack.forbidden && outcomes.includes(attack.forbidden.outcome))
        problems.push(attack.forbidden.meaning)
      if (!isFlood) for (const outcome of outcomes) expected.add(outcome)
      const unexpected = outcomes.filter(outcome => !TOO_LARGE.includes(outcome) && !expected.has(outcome))
      if (unexpected.length > 0) problems.push(`calls were refused with ${unexpected.join(', ')}`)
    }
    if (stallMs > stallMsMax)
      problems.push(`the main thread was held for ${Math.round(stallMs)} ms of CPU time`)
  }

  async #measureRequest(launching: Promise<Launched>) {
    const launched = await launching
    const reading = await this.fixture.probe('idle')
    const outcomes = [...launched.outcomes]
    launched.close()
    return { ...reading, outcomes, summary: '', damage: [] }
  }

  async #measureFlood(attack: Attack, size: FloodSize) {
    const { fixture } = this
    const before = await fixture.probe('collect')
    const launched = await attack.launch(size)
    const during = await this.#measureMemory(before)
    const outcomes = [...launched.outcomes]
    launched.close()
    // Some work outlives its caller, such as a command that a handler has not answered.
    const abandoned = await this.#measureMemory(before)
    const damage = await this.#checkReleased()
    const readings = [during, abandoned, await fixture.probe('idle')]
    const stallMs = Math.max(...readings.map(reading => reading.stallMs))
    this.#wasExpensive = stallMs >= TRIAL.stallMs
    for (const [when, { liveBytes, chargedBytes }] of Object.entries({ during, after: abandoned })) {
      if (liveBytes > 1.5 * chargedBytes + UNCHARGED_BYTES_MAX)
        damage.push(
          `${when} the flood, the node held ${megabytes(liveBytes)}, but had charged only ${megabytes(chargedBytes)}`
        )
      this.#wasExpensive ||=
        liveBytes >= TRIAL.liveBytes ||
        chargedBytes >= TRIAL.chargedBytes ||
        liveBytes - chargedBytes >= TRIAL.unchargedBytes
    }
    const describe = ({ liveBytes, chargedBytes }: typeof during) =>
      `live ${megabytes(liveBytes)}, charged ${megabytes(chargedBytes)}`
    return {
      stallMs,
      peakResidentBytes: Math.max(...readings.map(reading => reading.peakResidentBytes)),
      outcomes,
      summary: `, ${describe(during)}; then ${describe(abandoned)}`,
      damage
    }
  }

  /** Returns a reading with the live memory that was added since `before`, and the memory that is charged. */
  async #measureMemory(before: Reading) {
    // The charge may still be rising or falling, so read it on both sides of the measurement.
    const earlierBytes = await this.fixture.chargedBytes()
    const reading = await this.fixture.probe('collect')
    const chargedBytes = Math.max(earlierBytes, await this.fixture.chargedBytes())
    return { ...reading, liveBytes: reading.liveBytes - before.liveBytes, chargedBytes }
  }

  /** Waits until the charged memory has returned to its idle level, and returns a finding if it does not. */
  async #checkReleased(): Promise<string[]> {
    await this.fixture.reconnectHandlers()
    for (const endMs = Date.now() + RELEASE_TIMEOUT_MS; ; await pause(50)) {
      // Commands that were still waiting for their receipts reach the new handlers, and can exhaust them too.
      if (this.fixture.hasStuckHandlers) await this.fixture.reconnectHandlers()
      const excessBytes = (await this.fixture.chargedBytes()) - this.#idleBytes
      if (excessBytes <= IDLE_TOLERANCE_BYTES) return []
      if (Date.now() > endMs) return [`${excessBytes} bytes are still charged after the attack`]
    }
  }
}
