import { dirname } from 'node:path'
import type { Test } from 'tap'
import { BackupAges } from '../../../../plugins/add-ons/backup/backup-ages.js'
import type { RestoreOptions } from '../../../../plugins/add-ons/backup/backup-file-restorer.js'
import { BackupService } from '../../../../plugins/add-ons/backup/backup-service.js'
import type { BackupReport, BackupRequest } from '../../../../plugins/add-ons/backup/backup-status.js'
import { writeFile } from '../../../../plugins/add-ons/backup/files.js'
import type { NodeDirectories } from '../../../../plugins/add-ons/backup/node-directories.js'
import { RecoveryService } from '../../../../plugins/add-ons/backup/recovery/recovery-service.js'
import { isUrl, repositoryOf } from '../../../../plugins/add-ons/backup/repository/locations.js'
import { BackupKey, type Keyring } from '../../../../plugins/add-ons/backup/repository/sealing.js'
import { restoreAsNewCluster } from '../../../../plugins/add-ons/backup/restore.js'
import { openBackup } from '../../../../plugins/add-ons/backup/verify.js'
import { silentLogger, systemClock } from '../../../../src/kernel/index.js'
import type { FileSystem, ObjectStore } from '../../../../src/storage/index.js'
import { FaultyFileSystem } from '../../../../src/storage/testing.js'
import { MemoryDisk, type MemoryNode } from '../../../cluster/memory/memory-node.js'
import type { MemoryNodes } from '../../../cluster/memory/memory-nodes.js'
import { virtualTime } from '../../../cluster/memory/virtual-time.js'
import { mounted } from '../../../support/mounted-file-system.js'

export const VERIFY_INTERVAL_MS = 7 * 24 * 3_600_000
const LOCATION = '/backups'
const DIRECTORIES: NodeDirectories = {
  events: '/events',
  state: '/state',
  journal: '/log',
  lastBackupFile: `${LOCATION}/_last-backup.json`,
  backupTimesFile: '/events/_backup-times.json',
  scheduleFile: '/events/_backup-schedule.json',
  restoringFile: '/control/_restoring'
}
/** Advances on every reading, so that no two backups have the same timestamp. */
let nowMs = Date.UTC(2026, 0, 1)
const clock = { ...systemClock, now: () => ++nowMs }

export const UNSEALED: Keyring = { all: [], allowsUnsealed: true }

/** Returns a keyring whose current key is the first. */
export function keyringOf(...secrets: string[]): Keyring {
  const all = secrets.map(secret => new BackupKey(secret))
  return { current: all[0], all, allowsUnsealed: false }
}

/** A backup disk, mounted at `/backups` on the nodes that use it. It can fail independently of them. */
export class BackupVolume {
  keyring: Keyring = keyringOf('first')
  /** Makes every backup to a directory verify all files. */
  verifyIntervalMs = 0

  constructor(
    readonly fs = new FaultyFileSystem({ seed: 1 }),
    readonly objectStores: readonly ObjectStore[] = []
  ) {}

  get directories(): Promise<string[]> {
    return this.fs.list(LOCATION).then(names => names.filter(name => !name.startsWith('_')))
  }

  /** Durably copies the volume to a disk with a different fault seed. */
  async copy(seed: number): Promise<BackupVolume> {
    const fs = new FaultyFileSystem({ seed })
    for (const path of this.fs.paths) {
      await writeFile(fs, path, [this.fs.contentOf(path)])
      await fs.syncDirectory(dirname(path))
    }
    return new BackupVolume(fs)
  }

  /** Creates the backup service as a node does at startup. */
  async backupsOf(node: MemoryNode): Promise<BackupService> {
    const backups = new BackupService({
      node: node.name,
      location: LOCATION,
      directories: DIRECTORIES,
      freeBytesMin: 0,
      objectStores: this.objectStores,
      keyring: this.keyring,
      verifyIntervalMs: this.verifyIntervalMs,
      timePercent: 100,
      measureUtilization: () => () => 0,
      eventStore: node.eventStore,
      sequencer: node.consensus,
      fs: this.mountedOn(node.disk),
      clock,
      log: silentLogger
    })
    await backups.open()
    return backups
  }

  async create(
    node: MemoryNode,
    folder: string,
    request: Partial<BackupRequest> = {}
  ): Promise<BackupReport> {
    return (await (await this.backupsOf(node)).start({ folder, ...request })).done
  }

  /** Returns the options to restore the contexts in `names`, by default all of them. */
  async restoreOptions(
    name: string,
    disk: MemoryDisk,
    names?: Record<string, string>
  ): Promise<RestoreOptions> {
    const folder = isUrl(name) ? name : `${LOCATION}/${name}`
    const { manifest, repository } = await openBackup(repositoryOf(this, folder), folder)
    return {
      repository,
      directory: folder,
      manifest,
      names: new Map(names ? Object.entries(names) : manifest.contexts.map(({ name }) => [name, name])),
      fs: this.mountedOn(disk),
      target: { directories: DIRECTORIES, suffix: '.events', usedPaths: [], freeBytesMin: 0 }
    }
  }

  /** Restores a backup to the disk of a node that will bootstrap a new cluster. */
  async restore(
    name: string,
    node: string,
    disk = new MemoryDisk(),
    names?: Record<string, string>
  ): Promise<MemoryDisk> {
    const ports = { grpcPort: 8124, httpPort: 8024, internalPort: 8224 }
    await restoreAsNewCluster({
      ...(await this.restoreOptions(name, disk, names)),
      store: disk.store.attach(),
      node: { name: node, host: 'localhost', internalHost: node, ...ports, tags: {}, disk: 0 },
      randomId: () => `restored-${node}`
    })
    return disk
  }

  /** Creates the recovery service as a node does at startup. */
  async recoveriesOf(
    { administration, eventStore, disk }: MemoryNode,
    freeBytesMin = 0
  ): Promise<RecoveryService> {
    const recoveries = new RecoveryService({
      administration,
      eventStore,
      objectStores: this.objectStores,
      keyring: this.keyring,
      location: LOCATION,
      target: { directories: DIRECTORIES, suffix: '.events', usedPaths: [], freeBytesMin },
      timePercent: 100,
      measureUtilization: () => () => 0,
      fs: this.mountedOn(disk),
      clock: virtualTime,
      log: silentLogger
    })
    await recoveries.cleanUp()
    return recoveries
  }

  mountedOn(disk: MemoryDisk): FileSystem {
    return mounted(disk.fs.attach(), LOCATION, this.fs.attach())
  }
}

/** Starts tracking the backup ages on a node, as the plugin does. `backups` is absent if the node takes none. */
export async function trackAges(
  t: Test,
  nodes: MemoryNodes,
  name: string,
  backups?: BackupService
): Promise<BackupAges> {
  const node = nodes.node(name)
  const ages = new BackupAges({
    administration: node.administration,
    lastBackup: () => backups?.status.last,
    file: DIRECTORIES.backupTimesFile,
    calls: nodes.links.callsOf(name),
    fs: node.disk.fs.attach(),
    clock: { ...nodes.clocks.of(name), now: clock.now },
    log: silentLogger
  })
  nodes.links.serve(name, ages.methods)
  await ages.open()
  t.teardown(() => ages.stop())
  return ages
}

/** Moves the wall clock that dates backups. */
export function passBackupTime(ms: number): void {
  nowMs += ms
}

/** Returns each gap as `context cause`, sorted. */
export function gapsIn({ gaps }: BackupReport): string[] {
  return gaps.map(({ context, cause }) => `${context} ${cause}`).sort()
}
