import assert from 'node:assert'
import { type Logger, reasonOf } from '../../../../src/kernel/index.js'
import { between, pick } from '../../world/randoms.js'
import { demand, InvariantViolation } from '../../world/violation.js'
import { BackupVolume } from '../backups/backup-volume.js'
import { STEP_MS } from '../cluster-config.js'
import type { ClusterWorld } from '../cluster-world.js'
import { Disks } from './disks.js'
import { Server } from './server.js'

/** The message prefix of every injected disk error. No server may exit because of such an error. */
export const INJECTED_ERROR = 'EIO: injected i/o error'
const SHUTDOWN_MS_MAX = 30_000

/** A host with its disks, its configuration, and at most one server process. */
export class Machine {
  readonly log: Logger
  readonly backupVolume: BackupVolume
  server: Server | undefined
  hasPower = true
  /** Whether automatic restarts are suspended, because the machine is a spare, is lost, or must stay down during an incident. */
  isHeldDown = true
  /** Whether the machine and its disks are permanently lost. */
  isLost = false
  /** Whether the disks are in a state in which the server is allowed to refuse to run. */
  mayExit = false
  /** Why the last process refused to run. While this is set, the machine is not restarted automatically. */
  exitReason: string | undefined
  autoclusterFirst: string | undefined
  autoclusterPeers: readonly string[] = []
  /** Whether the plugin of the trigger `plugins` is missing from the next process. */
  lacksPlugin = false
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

  /** Replaces the disks of a machine that is down. The old disks are destroyed unless `keepsOld` is set. */
  mount(disks: Disks, { keepsOld = false } = {}): void {
    assert(this.server === undefined, 'disks can be replaced only while the machine is down')
    const old = this.#disks
    this.#disks = disks
    this.world.durability.watch(disks, this.name)
    if (old !== undefined && old !== disks && !keepsOld) this.world.durability.forget(old)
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

  /** Shuts the server down gracefully. Resolves once the process has exited, for whatever reason. */
  async shutDown(): Promise<void> {
    const { serving: server, world } = this
    if (server !== undefined) {
      world.note(`${this.name} shuts down`)
      world.metadata.ending(server)
      server.process.run(() => {
        // A paused process can be asked twice. The second signal ends a real process at once.
        if (!server.isServing) server.process.later(0, () => this.kill())
        else
          server.close().then(
            () => server.process.later(0, () => this.kill()),
            (error: unknown) => this.exit(server, error)
          )
      })
      for (let runningMs = 0; this.server === server; await world.sleep(STEP_MS)) {
        if (!server.process.isPaused) runningMs += STEP_MS
        demand(runningMs <= SHUTDOWN_MS_MAX, 'liveness', () => `${this.name} did not shut down in time`)
      }
    } else this.kill()
  }

  /** Kills the process. The operating system closes its connections, and its unflushed writes stay in the page cache. */
  kill(): void {
    const process = this.server?.process
    if (process === undefined) return
    this.world.note(`the process on ${this.name} stops`)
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
    this.world.durability.checkAll(`the power loss on ${this.name}`)
  }

  /** Handles a server that exits on its own. Fails the run unless a fault explains the exit. */
  exit(server: Server, error: unknown): void {
    if (server.process.hasEnded) return
    const reason = reasonOf(error)
    this.world.note(`${this.name} exits: ${reason}`)
    // Starting needs a few free bytes for the journal, as documented. A running node must survive a full disk.
    const isDiskFull = !server.isServing && /\/(identity|\d+\.journal) is full/.test(reason)
    if ((!this.mayExit && !isDiskFull) || reason.includes(INJECTED_ERROR))
      this.world.fail(
        new InvariantViolation('no unexpected error', `${this.name} exited: ${(error as Error).stack}`)
      )
    // Nothing else may run in the process, but its disks must stay attached until the pending microtasks have finished.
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
