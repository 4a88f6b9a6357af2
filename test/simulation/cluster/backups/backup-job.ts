import type { BackupReport, BackupRequest } from '../../../../plugins/add-ons/backup/backup-status.js'
import type { Operation } from '../../../../src/storage/testing/faulty-file-system.js'
import { between, pick, randomFor } from '../../world/randoms.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { Machine } from '../machines/machine.js'
import type { Server } from '../machines/server.js'
import { Console } from '../operator/console.js'
import { DAILY } from './backup-volume.js'
import { expectCurrentBackup } from './current-backup.js'

/** The operations at which a backup can be interrupted, each with roughly how often a backup with pruning performs it. */
const CRASH_POINTS: readonly [Operation, countMax: number][] = [
  ['write', 12],
  ['link', 12],
  ['rename', 3],
  ['remove', 40],
  ['syncDirectory', 14]
]

/** Runs `myelin backup create` and checks the result. Resolves with the report, or with undefined if the backup failed. */
export async function createBackup(
  console: Console,
  server: Server,
  request: BackupRequest
): Promise<BackupReport | undefined> {
  const { backupVolume, world } = server.machine
  let report: BackupReport | undefined
  const create = async () => {
    if (server.backups.status.running !== undefined) throw new Error('another backup is running')
    const check = expectCurrentBackup(server, request)
    const { done } = await server.backups.start(request)
    backupVolume.begin(request)
    report = await done
    world.note(`  gaps ${JSON.stringify(report.gaps)}, removed [${report.removed}]. ${report.warnings}`)
    check(report, backupVolume.reported(report))
  }
  await console.send(`back up ${JSON.stringify(request)}`, create, server)
  return report
}

/** Takes backups on nodes of any role, concurrently with the operator and the faults. */
export class BackupJob {
  readonly #console: Console
  /** The directory of each machine's failed backup, which running the same command again resumes. */
  readonly #unfinished = new Map<Machine, string>()
  #isStopped = false
  #running: Promise<void> = Promise.resolve()

  constructor(private readonly world: ClusterWorld) {
    this.#console = new Console(world, randomFor(world.config.seed, 'backup job'))
  }

  start(): void {
    this.#running = this.#run()
    this.world.spawn(this.#running)
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#running
  }

  async #run(): Promise<void> {
    const { world } = this
    const { random } = this.#console
    const isFrequent = world.config.emphasized.has('backups')
    let machine: Machine | undefined
    while (!this.#isStopped) {
      await world.sleep(between(random, 0, world.isCalm ? 12_000 : isFrequent ? 2000 : 6000))
      if (world.servers.length === 0) continue
      // Hard links and pruning are exercised only by several backups of the same node.
      if (machine?.serving === undefined || random.chance(0.3)) machine = pick(random, world.servers).machine
      await this.#backUp(machine)
      if (world.has('corruptBackups') && random.chance(0.3)) this.#flipBit(machine)
    }
  }

  async #backUp(machine: Machine): Promise<void> {
    const { world, random } = this.#console
    const unfinished = random.chance(0.6) ? this.#unfinished.get(machine) : undefined
    const folder = unfinished ?? `${DAILY}/${world.randomId()}`
    const keep = pick(random, [undefined, 1, 1, 2, 3])
    const request = { folder, keep, pruneExpired: random.chance(0.3), storedOnly: random.chance(0.3) }
    if (world.has('interruptedBackups') && random.chance(0.3)) this.#interrupt(machine)
    const report = await createBackup(this.#console, machine.serving!, request)
    machine.backupVolume.fs.injectFault(undefined)
    if (report === undefined) this.#unfinished.set(machine, folder)
    else this.#unfinished.delete(machine)
    if (world.has('interruptedBackups') && random.chance(0.1) && !world.isCalm && !machine.isHeldDown)
      machine.losePower()
  }

  /** Arranges for the process to stop at a random file operation of the next backup. */
  #interrupt(machine: Machine): void {
    const { world, random } = this.#console
    const { server } = machine
    const [kind, countMax] = pick(random, CRASH_POINTS)
    const end = pick(random, ['kill', 'losePower', 'losePower', 'shutDown'] as const)
    let count = between(random, 1, countMax)
    machine.backupVolume.fs.injectFault(operation => {
      if (operation === kind && --count === 0)
        world.clock.after(0, () => {
          if (!world.isCalm && machine.server === server) world.spawn(Promise.resolve(machine[end]()))
        })
      return undefined
    })
  }

  /** Corrupts a backup file, but only between backups: no program can detect corruption that happens after its last read. */
  #flipBit({ backupVolume, name, server }: Machine): void {
    const { world, random } = this.#console
    const files = [...backupVolume.fs.files].filter(
      ([path, file]) =>
        path.startsWith(DAILY) &&
        path.includes('/contexts/') &&
        file.size > 0 &&
        file.content.equals(file.syncedContent)
    )
    if (files.length === 0 || world.isCalm || server?.backups.status.running !== undefined) return
    const [path, { size }] = pick(random, files)
    world.note(`flipping a bit in ${path} on ${name}`)
    backupVolume.flipBit(path, random.below(size), random.below(8))
  }
}
