import type { RaftCore } from '../../../src/consensus/core/raft-core.js'
import type { MemberId } from '../../../src/consensus/core/types.js'
import type { Cancellable } from '../world/virtual-clock.js'
import type { Host } from './host.js'
import type { NodeWorld } from './node-world.js'
import { ProcessClock } from './process-clock.js'
import type { ProcessDisk } from './process-disk.js'
import { probe } from './raft-probe.js'
import { SimulatedTransport } from './simulated-transport.js'

/** The newest simulated release, which determines both the feature version and the message format. */
export const NEWEST_VERSION = 2

/** The simulated process of one node. It can be paused, crash at any time, and restart on the same disk. */
export class SimulatedProcess {
  host: Host | undefined
  transport: SimulatedTransport | undefined
  /** Set while the process is opening its files. */
  booting: Promise<void> | undefined
  readonly name: string
  /** The disk that the process had before it was wiped, with the acknowledged data that is now lost. */
  formerDisk: ProcessDisk | undefined
  /** Whether the disk was corrupted or wiped, so that the process is allowed to fail. */
  isSuspect = false
  /** Whether the process has failed and the operator has permanently shut it down. */
  isRetired = false
  version = 1
  clock: ProcessClock | undefined
  #incarnation = 0
  #isUp = false
  #pausedUntil = 0
  #backlog: (() => void)[] = []
  readonly #probed = new Set<RaftCore>()

  constructor(
    readonly id: MemberId,
    public disk: ProcessDisk,
    readonly world: NodeWorld
  ) {
    this.name = `node-${id}`
  }

  get isUp(): boolean {
    return this.#isUp
  }

  get isPaused(): boolean {
    return this.#pausedUntil > this.world.clock.now
  }

  get incarnation(): number {
    return this.#incarnation
  }

  raftOf(group: number): RaftCore | undefined {
    return this.host?.consensus.raftOf(group)
  }

  /** Whether the group is running on this node and has not failed. */
  serves(group: number): boolean {
    const status = this.host?.consensus.status(group)
    return status !== undefined && status.failure === undefined
  }

  start(): void {
    if (this.isRetired) return
    this.#incarnation++
    this.#isUp = true
    this.world.starting.add(this)
    const { world } = this
    const { faults } = world.config
    const drift = faults.drift ? 0.4 : faults.clock ? 0.3 : 0
    const rate = drift === 0 ? 1 : 1 - drift + world.clockRandom.next() * 2 * drift
    const clock = new ProcessClock({ process: this, rate, readsTakeTime: world.nodeConfig.readsTakeTime })
    this.clock = clock
    this.transport = new SimulatedTransport(this)
    this.#boot(clock)
  }

  crash(): void {
    this.#incarnation++
    this.#isUp = false
    this.host = undefined
    this.booting = undefined
    this.transport = undefined
    this.#pausedUntil = 0
    this.#backlog = []
    this.#probed.clear()
    this.disk.crash()
    this.world.crashed(this)
  }

  /** Returns a callback that terminates the current incarnation of the process. It does nothing once that incarnation has crashed. */
  onFatal(): () => void {
    const incarnation = this.#incarnation
    return () => {
      if (incarnation === this.#incarnation) this.later(0, () => this.world.crash(this))
    }
  }

  /** Starts a timer that is canceled if the process crashes. */
  later(delay: number, task: () => void): Cancellable {
    const incarnation = this.#incarnation
    return this.world.clock.after(delay, () => {
      if (incarnation === this.#incarnation) this.run(task)
    })
  }

  /** Runs a task in the process: immediately, after the current pause, or never if the process is down. */
  run(task: () => void): void {
    if (!this.#isUp) return
    if (this.isPaused) this.#backlog.push(task)
    else {
      this.world.touched = this
      task()
    }
  }

  runIn(incarnation: number, task: () => void): void {
    if (incarnation === this.#incarnation) this.run(task)
  }

  /** Stops the process, so that it restarts on the same disk with the newest version. */
  upgrade(): void {
    this.world.crash(this)
    this.version = NEWEST_VERSION
    this.world.counts.updates++
  }

  /** Blocks the event loop. */
  block(duration: number): void {
    this.clock?.spend(duration)
    this.stall(duration)
  }

  /** Pauses the process. Afterwards, the queued timers and messages are rescheduled, and may interleave with new ones. */
  stall(duration: number): void {
    if (!this.#isUp || this.isPaused) return
    this.#pausedUntil = this.world.clock.now + duration
    const incarnation = this.#incarnation
    this.world.clock.after(duration, () => {
      if (incarnation !== this.#incarnation) return
      const backlog = this.#backlog
      this.#backlog = []
      for (const task of backlog) this.later(0, task)
    })
  }

  #boot(clock: ProcessClock): void {
    const incarnation = this.#incarnation
    // Must be set before anything is opened, because the disks read it during boot.
    this.booting = Promise.resolve()
    this.booting = this.world.boot(this, clock).then(
      host => {
        if (incarnation !== this.#incarnation) return
        this.host = host
        this.booting = undefined
        host.begin()
      },
      (error: unknown) => {
        if (incarnation !== this.#incarnation) return
        this.booting = undefined
        this.world.fail(error)
      }
    )
  }

  /** Instruments any Raft cores created since the last call. Returns true if all groups have one or the process is down. */
  adopt(): boolean {
    if (!this.#isUp) return true
    for (const group of this.world.groups) {
      const raw = this.raftOf(group.id)
      if (raw === undefined || this.#probed.has(raw)) continue
      this.#probed.add(raw)
      probe(raw, { process: this, group })
    }
    return this.#probed.size === this.world.groups.length
  }
}
