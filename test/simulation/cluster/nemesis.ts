import { ADMIN_CONTEXT } from '../../../src/cluster/index.js'
import { type RaftCore, Role } from '../../../src/consensus/core/index.js'
import { isConfChangePending } from '../../../src/consensus/driver/members/membership.js'
import { StorageIoError } from '../../../src/storage/index.js'
import type { SeededRandom } from '../../../src/storage/testing.js'
import { PARTITIONS } from '../world/network.js'
import { between, pick, randomFor } from '../world/randoms.js'
import { CONTEXT_NAMES } from './clients/routing.js'
import { STEP_MS } from './cluster-config.js'
import type { ClusterWorld } from './cluster-world.js'
import { EVENTS_DIRECTORY } from './machines/disks.js'
import { INJECTED_ERROR, type Machine } from './machines/machine.js'
import { intactFrames } from './oracle/event-parser.js'
import type { Trigger } from './triggers.js'

const YEAR_MS = 365 * 24 * 3600 * 1000
const EMPHASIS = 3
/**
 * The sets of operations that can fail together. A failed fsync discards the dirty data, as on Linux. The last set models a file system
 * that has become read-only.
 */
const VOLUME_FAULTS = [
  ['write'],
  ['sync'],
  ['sync', 'syncDirectory'],
  ['write', 'truncate', 'remove', 'rename']
]
const CLOCK_COOLDOWN_MS = 15_000
/** How long a fault waits for the activity that it is aimed at. */
const AIM_MS = 5000
const FREEZE_MS_MAX = 20_000
/** Probability per step that a stopped node is restarted. */
const RESTART_CHANCE = 0.12

/** Injects the background faults, and restarts nodes as a supervisor would. */
export class Nemesis {
  readonly #random: SeededRandom
  #nextClockStepMs = 0
  readonly #faults: readonly [Trigger, meanIntervalMs: number, strike: (machine: Machine) => unknown][] = [
    ['clog', 8000, machine => this.#clog(machine)],
    ['partition', 15_000, () => this.#partition()],
    ['pause', 15_000, machine => this.#pause(machine, between(this.#random, 50, 4000))],
    ['frozenTransfer', 10_000, () => this.#freezeTransfer()],
    ['frozenChange', 10_000, () => this.#freezeChange()],
    ['lagging', 20_000, machine => this.#cutOff(machine)],
    ['restart', 20_000, machine => machine.shutDown()],
    ['kill', 12_000, machine => this.#soon(machine, () => machine.kill())],
    ['crash', 12_000, machine => this.#soon(machine, () => machine.losePower())],
    ['powerLoss', 30_000, machine => this.#soon(machine, () => this.#losePowerEverywhere())],
    ['earlyCrash', 10_000, machine => this.#losePowerAfterChange(machine)],
    ['clockSteps', 30_000, machine => this.#stepClock(machine)],
    ['failingRenames', 15_000, machine => this.#failRenames(machine)],
    ['fullDisk', 15_000, machine => this.#fillDisks(machine)],
    ['bitFlips', 15_000, machine => this.#flipBit(machine)],
    ['failingVolume', 15_000, machine => this.#failVolume(machine)],
    ['falseExit', 5000, machine => this.#reportFalseExit(machine)]
  ]

  constructor(private readonly world: ClusterWorld) {
    this.#random = randomFor(world.config.seed, 'nemesis')
  }

  async run(): Promise<never> {
    const { world } = this
    for (;;) {
      await world.sleep(STEP_MS - between(this.#random, 0, 10))
      for (const machine of world.machines) {
        const isWaiting =
          machine.server === undefined && !machine.isHeldDown && machine.exitReason === undefined
        if (isWaiting && (world.isCalm || this.#random.chance(RESTART_CHANCE))) machine.start()
      }
      if (world.isCalm) world.network.healCut()
      else this.#strike()
    }
  }

  #strike(): void {
    const { world } = this
    for (const [trigger, meanIntervalMs, strike] of this.#faults) {
      const weight = world.config.emphasized.has(trigger) ? EMPHASIS : 1
      if (!world.has(trigger) || !this.#random.chance((weight * STEP_MS) / meanIntervalMs)) continue
      const running = world.machines.filter(({ server, isHeldDown }) => server !== undefined && !isHeldDown)
      if (running.length > 0) world.spawn(Promise.resolve(strike(pick(this.#random, running))))
    }
  }

  /** Stops a process either immediately or during one of its next operations on event files, where the race windows are short. */
  #soon(machine: Machine, end: () => void): void {
    const { world } = this
    const { server } = machine
    const attempt = () => {
      if (!world.isCalm && machine.server === server) end()
    }
    let operations = between(this.#random, 1, 12)
    if (this.#random.chance(0.5)) attempt()
    else
      machine.onEventFileOperation = () => {
        if (--operations === 0) world.clock.after(0, attempt)
      }
  }

  #losePowerAfterChange(machine: Machine): void {
    const { world } = this
    const server = machine.server!
    const { appliedIndex } = server.cluster.admin
    server.administration.onChange(() => {
      if (!server.isServing || server.cluster.admin.appliedIndex === appliedIndex) return
      world.clock.after(between(this.#random, 0, 30), () => {
        if (!world.isCalm && machine.server === server) machine.losePower()
      })
    })
  }

  #losePowerEverywhere(): void {
    for (const machine of this.world.machines) if (!machine.isHeldDown) machine.losePower()
  }

  #clog(machine: Machine): void {
    const other = pick(this.#random, this.world.machines)
    this.world.note(`traffic from ${machine.name} to ${other.name} is blocked for a while`)
    this.world.network.clog(machine.id, other.id, between(this.#random, 100, 3000))
  }

  #reportFalseExit(machine: Machine): void {
    for (const { server, name } of this.world.machines) {
      if (server === undefined || name === machine.name || this.#random.chance(0.5)) continue
      this.world.note(`${name} is told that ${machine.name} has exited`)
      server.endpoint.reportExit(machine.name)
    }
  }

  async #partition(): Promise<void> {
    const { world } = this
    const kind = pick(this.#random, PARTITIONS)
    const leader = world.leaderOf(pick(this.#random, [ADMIN_CONTEXT, ...CONTEXT_NAMES]))?.machine
    const running = world.machines.filter(({ server }) => server !== undefined).map(({ id }) => id)
    world.note(`partition: ${kind}, leader ${leader?.name}`)
    world.network.partition(kind, running, leader?.id)
    await world.sleep(between(this.#random, 300, 6000))
    world.note('the partition heals')
    world.network.healCut()
  }

  async #pause({ server, name }: Machine, durationMs: number): Promise<void> {
    if (server === undefined || this.world.isCalm) return
    this.world.note(`${name} is paused for ${durationMs} ms`)
    const resume = server.process.pause()
    await this.#sleepUnlessCalm(durationMs)
    resume()
  }

  async #freezeTransfer(): Promise<void> {
    const transfer = await this.world.nextTransfer(AIM_MS)
    if (transfer === undefined) return
    await this.world.sleep(between(this.#random, 0, 40))
    await this.#freeze(pick(this.#random, [transfer.from, transfer.to]))
  }

  /** Waits until a leader has proposed a change of the members, and freezes any node of that group. */
  async #freezeChange(): Promise<void> {
    const { world } = this
    const changing = () =>
      world.servers.flatMap(({ consensus }) =>
        consensus
          .groups()
          .filter(group => isChangingMembers(consensus.raftOf(group)!))
          .flatMap(group => consensus.membershipOf(group)!.members)
      )
    for (const endMs = world.clock.now + AIM_MS; world.clock.now < endMs; await world.sleep(10)) {
      const members = changing()
      if (members.length > 0) return this.#freeze(world.machine(pick(this.#random, members).node))
    }
  }

  async #freeze(machine: Machine): Promise<void> {
    // A frozen process might not finish its shutdown in time.
    if (machine.serving !== undefined) await this.#pause(machine, between(this.#random, 2000, FREEZE_MS_MAX))
  }

  async #cutOff({ id, name }: Machine): Promise<void> {
    this.world.note(`${name} is cut off`)
    const reconnect = this.world.network.isolate(id)
    await this.#sleepUnlessCalm(between(this.#random, 2000, 8000))
    this.world.note(`${name} is connected again`)
    reconnect()
  }

  async #sleepUnlessCalm(durationMs: number): Promise<void> {
    const { world } = this
    const untilMs = world.clock.now + durationMs
    while (world.clock.now < untilMs && !world.isCalm)
      await world.sleep(Math.min(STEP_MS, untilMs - world.clock.now))
  }

  /**
   * Steps one clock at a time, because a majority with the same wrong time is indistinguishable from a correct one. For the same reason,
   * the clock of a single node stays wrong for less than any retention time, and is then correct for long enough to be read.
   */
  async #stepClock(anyMachine: Machine): Promise<void> {
    const { world } = this
    const deleting = world.mostUpToDate?.metadata.contexts.find(context =>
      Number.isFinite(world.ledger.historyOf(context).retentionMs)
    )
    if (deleting === undefined || world.clock.now < this.#nextClockStepMs) return
    this.#nextClockStepMs = Number.POSITIVE_INFINITY
    const machine = world.leaderOf(deleting.name)?.machine ?? anyMachine
    machine.clockOffsetMs = pick(this.#random, [YEAR_MS, YEAR_MS, -YEAR_MS])
    world.note(`the clock of ${machine.name} is off by ${machine.clockOffsetMs} ms`)
    const endMs = world.clock.now + pick(this.#random, [0, 30_000])
    const isOutvoted = () => (world.mostUpToDate?.metadata.nodes.length ?? 0) >= 3
    const wasOutvoted = isOutvoted()
    await this.#sleepUnlessCalm(between(this.#random, 1000, 6000))
    while (wasOutvoted && isOutvoted() && !world.isCalm && world.clock.now < endMs) await world.sleep(STEP_MS)
    machine.clockOffsetMs = 0
    this.#nextClockStepMs = world.clock.now + (isOutvoted() ? 0 : CLOCK_COOLDOWN_MS)
  }

  async #failRenames(machine: Machine): Promise<void> {
    const { world } = this
    const untilMs = world.clock.now + between(this.#random, 500, 6000)
    world.note(`renames fail on ${machine.name} until ${untilMs} ms`)
    machine.disks.events.injectFault((operation, path) =>
      operation === 'rename' && world.clock.now < untilMs && !world.isCalm
        ? new StorageIoError(`${INJECTED_ERROR}, rename ${path}`)
        : undefined
    )
  }

  #failVolume(machine: Machine): void {
    const { world } = this
    const { contexts } = machine.server!.metadata
    if (contexts.length === 0) return
    const directory = `${EVENTS_DIRECTORY}/${pick(this.#random, contexts).directory}/`
    const failing = pick(this.#random, VOLUME_FAULTS)
    const untilMs = world.clock.now + between(this.#random, 500, 8000)
    world.note(`${failing.join(', ')} in ${directory} fail on ${machine.name} until ${untilMs} ms`)
    machine.disks.events.injectFault((operation, path) =>
      failing.includes(operation) &&
      `${path}/`.startsWith(directory) &&
      world.clock.now < untilMs &&
      !world.isCalm
        ? new StorageIoError(`${INJECTED_ERROR}, ${operation} ${path}`)
        : undefined
    )
  }

  /** Uses up nearly all free space on some of a machine's volumes, as another program might. */
  async #fillDisks({ disks, backupVolume, name, world }: Machine): Promise<void> {
    const volumes = Object.entries({ events: disks.events, journal: disks.control, backups: backupVolume.fs })
    const full = volumes.filter(
      ([, { spaceBytes }]) => spaceBytes === Number.MAX_SAFE_INTEGER && this.#random.chance(0.6)
    )
    world.note(`these disks of ${name} are full: [${full.map(([kind]) => kind)}]`)
    for (const [, volume] of full)
      volume.spaceBytes -= (await volume.freeBytes()) - pick(this.#random, [0, 300, 3000])
    await this.#sleepUnlessCalm(between(this.#random, 500, 8000))
    world.note(`the disks of ${name} have free space again`)
    for (const [, volume] of full) volume.spaceBytes = Number.MAX_SAFE_INTEGER
  }

  #flipBit(machine: Machine): void {
    const { world } = this
    const { events } = machine.disks
    const files = [...events.files].filter(([, file]) => file.content.equals(file.syncedContent))
    const frames = files.flatMap(([path, file]) =>
      intactFrames(file.content).map(frame => ({ path, ...frame }))
    )
    if (frames.length === 0) return
    const { path, id, from, to } = pick(this.#random, frames)
    const event = world.ledger.events[id]!
    // Skips a context that is deleted and preserved, because no member then guarantees that another copy exists.
    const isLive = world.mostUpToDate?.metadata.contexts.some(
      context => world.ledger.historyOf(context) === event.history
    )
    // Skips a deletable event: it needs no copy, but a replica must still serve it until it is deleted.
    if (!isLive || event.isDeletable || !world.durability.isSafeWithout(machine, [event])) return
    world.note(`flipping a bit in ${event} in ${path} on ${machine.name}`)
    world.flipped.add(id)
    events.flipBit(path, between(this.#random, from, to - 1), this.#random.below(8))
    world.counts.losses++
  }
}

function isChangingMembers(core: RaftCore): boolean {
  return core.raft.role === Role.leader && core.raft.hasCommittedInTerm && isConfChangePending(core)
}
