import type { ConfState, MemberId } from '../../../src/consensus/core/types.js'
import { EMPTY_CONF_STATE } from '../../../src/consensus/core/types.js'
import type { GroupPosition, GroupRole, Member } from '../../../src/consensus/ports.js'
import type { Logger } from '../../../src/kernel/index.js'
import type { LoggedValue } from '../history/operation.js'
import { Observer } from '../invariants/observer.js'
import type { SimulationConfig } from '../world/config.js'
import { SimulatedNetwork } from '../world/network.js'
import { randomFor } from '../world/randoms.js'
import { TraceHash } from '../world/trace-hash.js'
import { VirtualClock } from '../world/virtual-clock.js'
import { bootEventStore } from './event-store-host.js'
import { checkNoFalseAlarm } from './false-alarm-check.js'
import { checkGate } from './gate-check.js'
import type { NodeHooks } from './hooks.js'
import type { Host } from './host.js'
import { JournalDisk } from './journal-disk.js'
import { Losses } from './losses.js'
import { MemoryDisk } from './memory-disk.js'
import { NodeClients } from './node-clients.js'
import { type NodeConfig, STEP_MS } from './node-config.js'
import type { ProcessClock } from './process-clock.js'
import { bootRegisters } from './register-host.js'
import { SimulatedGroup } from './simulated-group.js'
import { SimulatedProcess } from './simulated-process.js'

/** Maximum size of an entry. A configuration entry is large because it lists all members. */
const ENTRY_BYTES_MAX = 4096
/** Offset of a replacement disk's identity. The first disk of a process uses the process id as its identity. */
const DISKS = 32

export interface NodeWorldOptions {
  readonly logger?: Logger
  readonly hooks?: NodeHooks
}

/** A cluster of processes that run the real consensus driver, with their disks, network, clients and observers. */
export class NodeWorld {
  readonly clock = new VirtualClock()
  readonly hash = new TraceHash()
  readonly processes = new Map<MemberId, SimulatedProcess>()
  readonly groups: SimulatedGroup[] = []
  readonly network: SimulatedNetwork
  readonly clients: NodeClients
  readonly losses = new Losses(this)
  readonly counts = {
    commits: 0,
    snapshots: 0,
    crashes: 0,
    messages: 0,
    diskErrors: 0,
    losses: 0,
    updates: 0
  }
  readonly diskRandom
  readonly clockRandom
  readonly snapshotRandom
  readonly electionRandom: () => number
  /** Processes that have not yet created the Raft cores of all their groups. */
  readonly starting = new Set<SimulatedProcess>()
  /** The process that ran the current action. */
  touched: SimulatedProcess | undefined
  #failure: unknown
  readonly logger: Logger | undefined
  readonly hooks: NodeHooks
  readonly #stalledDisks = new Map<MemberId, number>()
  readonly #members: Member[]
  readonly #conf: ConfState
  #isCalm = false
  #nextId = 1

  constructor(
    readonly config: SimulationConfig,
    readonly nodeConfig: NodeConfig,
    { logger, hooks = {} }: NodeWorldOptions = {}
  ) {
    this.logger = logger
    this.hooks = hooks
    const { seed } = config
    this.diskRandom = randomFor(seed, 'disk')
    this.clockRandom = randomFor(seed, 'clock')
    this.snapshotRandom = randomFor(seed, 'snapshot')
    const elections = randomFor(seed, 'elections')
    this.electionRandom = () => elections.next()
    this.network = new SimulatedNetwork({
      clock: this.clock,
      random: randomFor(seed, 'network'),
      delayMin: 1,
      delayMax: config.delayMax * STEP_MS,
      dropShare: config.dropShare,
      duplicateShare: config.duplicateShare
    })
    this.#members = this.#initialMembers()
    const { voters } = config
    const ids = this.#members.map(({ id }) => id)
    this.#conf = { ...EMPTY_CONF_STATE, voters: ids.slice(0, voters), learners: ids.slice(voters) }
    for (let id = 1; id <= nodeConfig.groups; id++) this.#bootstrapGroup(id)
    this.clients = new NodeClients(this)
    for (const { id } of this.#members) this.#startProcess(id)
  }

  /** Whether all faults have stopped. */
  get isCalm(): boolean {
    return this.#isCalm
  }

  get failure(): unknown {
    return this.#failure
  }

  fail(error: unknown): void {
    this.#failure ??= error
  }

  /** Runs a check from within production code. A violation fails the run, but is not thrown into the calling code. */
  guard(check: () => void): void {
    if (this.#failure !== undefined) return
    try {
      check()
    } catch (error) {
      this.fail(error)
    }
  }

  groupOf(id: number): SimulatedGroup {
    return this.groups[id - 1]!
  }

  processNamed(name: string): SimulatedProcess | undefined {
    return this.processes.get(Number(name.slice(name.indexOf('-') + 1)))
  }

  leaderOf(group: number): SimulatedProcess | undefined {
    let leader: SimulatedProcess | undefined
    let highest = 0
    for (const process of this.processes.values()) {
      const raft = process.raftOf(group)?.raft
      if (raft === undefined || raft.leader !== process.id || raft.term <= highest) continue
      if (!process.serves(group)) continue
      leader = process
      highest = raft.term
    }
    return leader
  }

  /** Returns the position at which a member starts on an empty disk. */
  firstPosition(id: MemberId): GroupPosition {
    const isInitialMember = this.#members.some(member => member.id === id)
    const membership = isInitialMember
      ? { self: id, conf: this.#conf, members: this.#members }
      : { self: id, conf: EMPTY_CONF_STATE, members: [] }
    return { index: 0, term: 0, membership }
  }

  newMember(role: GroupRole, priority: number): Member {
    const id = this.#nextId++
    // A new node must support the newest feature version that may already be in use.
    const version = Math.max(...[...this.processes.values()].map(process => process.version))
    const { name } = this.#startProcess(id, version)
    return { id, node: name, role, priority }
  }

  boot(process: SimulatedProcess, clock: ProcessClock): Promise<Host> {
    const disk = process.disk as MemoryDisk | JournalDisk
    const log = disk.attachLog()
    const options = { process, clock, log: this.hooks.log?.(log) ?? log }
    if (this.nodeConfig.storage === 'store' || this.nodeConfig.storage === 'dcb')
      return bootEventStore({ ...options, disk: disk as JournalDisk })
    return bootRegisters({ ...options, device: this.hooks.states?.(disk.states) ?? disk.states })
  }

  crash(process: SimulatedProcess): void {
    if (!process.isUp) return
    this.counts.crashes++
    process.crash()
  }

  crashed(process: SimulatedProcess): void {
    this.clients.crashed(process)
  }

  startFailed(process: SimulatedProcess, incarnation: number, error: unknown): void {
    if (process.incarnation !== incarnation || !process.isUp) return
    this.losses.startFailed(process, error)
  }

  applied(group: SimulatedGroup, values: readonly LoggedValue[]): void {
    this.counts.commits++
    group.checker.logged(values)
  }

  installed(): void {
    this.counts.snapshots++
  }

  stallDisk(id: MemberId, duration: number): void {
    this.#stalledDisks.set(id, this.clock.now + duration)
  }

  diskDelay(id: MemberId): number {
    const longest = this.#isCalm ? STEP_MS / 2 : this.config.diskDelayMax * STEP_MS
    const stalled = Math.max(0, (this.#stalledDisks.get(id) ?? 0) - this.clock.now)
    return 1 + stalled + this.diskRandom.below(longest)
  }

  isDiskFull(): boolean {
    return !this.#isCalm && this.nodeConfig.fullShare > 0 && this.diskRandom.chance(this.nodeConfig.fullShare)
  }

  breaksStream(): boolean {
    return !this.#isCalm && this.config.faults.snapshot && this.snapshotRandom.chance(0.1)
  }

  stopFaults(): void {
    this.#isCalm = true
    this.#stalledDisks.clear()
    this.network.heal()
  }

  /** Checks the process that ran the last action. Must be called after every action, once its microtasks have finished. */
  settle(): void {
    for (const process of this.starting) if (process.adopt()) this.starting.delete(process)
    const process = this.touched
    this.touched = undefined
    if (process === undefined || !process.isUp) return
    for (const { id } of this.groups) {
      const raft = process.raftOf(id)?.raft
      if (raft === undefined) continue
      if (raft.leader === process.id) this.guard(() => checkGate(process, id))
      this.guard(() => checkNoFalseAlarm(process, id))
      this.hash.add(
        this.clock.now,
        process.id * 8 + raft.role,
        raft.term,
        raft.log.committed * 4096 + raft.log.lastIndex
      )
    }
  }

  #initialMembers(): Member[] {
    const { voters, backups, learners } = this.config
    const random = randomFor(this.config.seed, 'members')
    const roles: GroupRole[] = [
      ...new Array<GroupRole>(voters).fill('PRIMARY'),
      ...new Array<GroupRole>(backups).fill('ACTIVE_BACKUP'),
      ...new Array<GroupRole>(learners).fill('PASSIVE_BACKUP')
    ]
    return roles.map(role => {
      const id = this.#nextId++
      const priority = this.nodeConfig.hasPriorities && role === 'PRIMARY' ? random.below(3) : 0
      return { id, node: `node-${id}`, role, priority }
    })
  }

  /** Sets up a group. The driver writes the initial members as the first entries, one entry per member. */
  #bootstrapGroup(id: number): void {
    const observer = new Observer({
      disk: node => {
        const process = this.processes.get(node)
        return (process?.formerDisk ?? process?.disk)?.logOf(id)
      },
      isBackup: () => false,
      entryBytesMax: ENTRY_BYTES_MAX
    })
    observer.known.startAt(this.#members.length)
    observer.applied.startAt(this.#members.length, this.#conf)
    this.groups.push(new SimulatedGroup(id, observer))
  }

  /** Replaces the disk of a stopped process with an empty one. */
  wipe(process: SimulatedProcess): void {
    process.formerDisk = process.disk
    const disk = this.#newDisk(process.id + DISKS)
    process.disk = disk
    disk.process = process
    for (const { observer } of this.groups) observer.wiped(process.id)
  }

  #newDisk(number: number): MemoryDisk | JournalDisk {
    const { storage } = this.nodeConfig
    return storage === 'memory'
      ? new MemoryDisk(number)
      : new JournalDisk(this.config.seed * 64 + number, number, storage === 'journal')
  }

  #startProcess(id: MemberId, version = 1): SimulatedProcess {
    const disk = this.#newDisk(id)
    const process = new SimulatedProcess(id, disk, this)
    process.version = version
    disk.process = process
    this.processes.set(id, process)
    process.start()
    return process
  }
}
