import assert from 'node:assert'
import { type Logger, reasonOf } from '../../../../src/kernel/index.js'
import { between, pick } from '../../world/randoms.js'
import { Violation } from '../../world/violation.js'
import { BackupVolume } from '../backups/backup-volume.js'
import type { ClusterWorld } from '../cluster-world.js'
import { Disks } from './disks.js'
import { Server } from './server.js'

/** Begins the message of every disk error that a fault injects. No server may exit because of one. */
export const INJECTED_ERROR = 'EIO: injected i/o error'

/** A host with its disks, its configuration, and at most one server process. */
export class Machine {
  readonly log: Logger
  readonly backupVolume: BackupVolume
  server: Server | undefined
  hasPower = true
  /** It is not started again automatically: it is a spare, is lost, or an incident needs it to stay down. */
  isHeldDown = true
  /** Lost for good, with its disks. */
  isLost = false
  /** Its disks are in a state in which the server may refuse to run. */
  mayExit = false
  /** Why its last process has refused to run. It is not started again automatically then. */
  exitReason: string | undefined
  autoclusterFirst: string | undefined
  autoclusterPeers: readonly string[] = []
  clockOffsetMs = 0
  segmentBytes: number
  onEventFileOperation: (() => void) | undefined
  #disks!: Disks

  constructor(
    readonly id: number,
    readonly name: string,
    readonly world: ClusterWorld
  ) {
    this.log = world.loggerOf(name)
    this.backupVolume = new BackupVolume(world, name)
    this.segmentBytes = world.config.segmentBytes
    this.mount(new Disks(world.random))
  }

  get disks(): Disks {
    return this.#disks
  }

  /** The server, if it takes requests. */
  get serving(): Server | undefined {
    return this.server?.isServing ? this.server : undefined
  }

  /** Replaces the disks of a machine that is down. The old ones cease to exist, unless `keepsOld`. */
  mount(disks: Disks, { keepsOld = false } = {}): void {
    assert(this.server === undefined, 'disks are exchanged only while the machine is down')
    const old = this.#disks
    this.#disks = disks
    this.world.copies.watch(disks, this.name)
    if (old !== undefined && old !== disks && !keepsOld) this.world.copies.forget(old)
  }

  start(delayMs = between(this.world.random, 1, 200)): void {
    const { world } = this
    this.isHeldDown = false
    if (this.server !== undefined) return
    if (world.has('segmentSizes')) this.segmentBytes = pick(world.random, [1024, 2048, 4096])
    world.note(`${this.name} starts`)
    this.hasPower = true
    this.exitReason = undefined
    const server = new Server(this)
    this.server = server
    server.start(delayMs).then(
      () => world.guard(() => world.metadata.started(server)),
      (error: unknown) => this.exit(server, error)
    )
  }

  /** An orderly shutdown. Resolves when the process has ended, in whatever way. */
  async shutDown(): Promise<void> {
    const { serving: server, world } = this
    if (server !== undefined) {
      world.note(`${this.name} shuts down`)
      world.metadata.ending(server)
      server.process.run(() =>
        server.stop().then(
          () => server.process.later(0, () => this.kill()),
          (error: unknown) => this.exit(server, error)
        )
      )
      await world.until(
        () => this.server !== server,
        30_000,
        () => `${this.name} does not shut down`
      )
    } else this.kill()
  }

  /** Ends the process. The operating system closes its connections, and keeps its unsynced writes. */
  kill(): void {
    const process = this.server?.process
    if (process === undefined) return
    this.world.note(`the process on ${this.name} ends`)
    this.#endProcess()
    for (const connection of this.world.connections) {
      const other = connection.caller === process ? connection.callee : connection.caller
      if (connection.caller === process || connection.callee === process)
        connection.send(other, () => connection.close())
    }
  }

  losePower(): void {
    this.world.note(`${this.name} loses power`)
    this.#endProcess()
    this.hasPower = false
    this.#disks.losePower()
    this.world.guard(() => this.backupVolume.losePower())
    this.world.copies.checkAll(`the power loss on ${this.name}`)
  }

  /** The server ends its own process. */
  exit(server: Server, error: unknown): void {
    if (server.process.hasEnded) return
    const reason = reasonOf(error)
    this.world.note(`${this.name} exits: ${reason}`)
    // A start needs a few free bytes for the journal (docs/operations.md). A running node must survive a full disk.
    const isDiskFull = !server.isServing && /\/(identity|\d+\.journal) is full/.test(reason)
    if ((!this.mayExit && !isDiskFull) || reason.includes(INJECTED_ERROR))
      this.world.fail(
        new Violation('no unexpected error', `${this.name} has exited: ${(error as Error).stack}`)
      )
    // Nothing else may run in the process, but its disks must outlast the microtasks that are under way.
    server.process.pause()
    this.world.clock.after(0, () => {
      if (this.server !== server) return
      this.kill()
      if (!isDiskFull) this.exitReason = reason
    })
  }

  #endProcess(): void {
    const { server, world } = this
    if (server === undefined) return
    if (server.isServing) world.metadata.ending(server)
    world.counts.crashes++
    server.isServing = false
    server.process.hasEnded = true
    this.server = undefined
    this.onEventFileOperation = undefined
    this.#disks.endProcess()
  }

  diskLatencyMs(): number {
    const { random } = this.world
    const isSlow = this.world.has('slowDisk') && !this.world.isCalm && random.chance(0.05)
    return isSlow ? between(random, 5, 150) : random.below(3)
  }
}
