import { randomUUID } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { dirname, join } from 'node:path'
import {
  ADMIN_GROUP,
  type NodeDescription,
  refoundedPosition,
  SavedCluster
} from '../../src/cluster/index.js'
import { ContextDirectories, type GroupCheckpoint, StateImport } from '../../src/eventstore/index.js'
import { nodeIdentity, type Settings } from '../../src/kernel/index.js'
import { type KeyValueStore, segmentFileName } from '../../src/storage/index.js'
import { disk, piecesOf, sha256Of, writeAnew } from './files.js'
import type { BackupFile, Manifest, SavedContext } from './manifest.js'
import { type NodeDirectories, nodeDirectories } from './node-directories.js'
import { contextProblems } from './verify.js'

export interface RestoreOptions {
  readonly folder: string
  readonly manifest: Manifest
  /** The contexts to restore: their new names by those in the backup. */
  readonly names: ReadonlyMap<string, string>
  /** Of the node that gets the data. */
  readonly settings: Settings
  /** Its state store, not open yet. */
  readonly store: KeyValueStore
}

const PREFIX = 'axoniq.axonserver'

/** Writes a backup into the empty directories of a node, which becomes the only node of a new cluster. */
export class Restore {
  readonly #directories: NodeDirectories
  readonly #places: ContextDirectories
  readonly #suffix: string
  readonly #contexts: readonly SavedContext[]
  readonly #import: StateImport

  constructor(private readonly options: RestoreOptions) {
    const { settings, manifest, names, store } = options
    this.#directories = nodeDirectories(settings)
    const { events: directory, state, journal } = this.#directories
    this.#suffix = settings.string(`${PREFIX}.event.events-suffix`)!
    const usedPaths = [...settings.paths(), state, journal]
    this.#places = new ContextDirectories({ fs: disk, directory, suffix: this.#suffix, usedPaths })
    this.#contexts = manifest.contexts.filter(({ name }) => names.has(name))
    this.#import = new StateImport(store)
  }

  /** Refuses existing data and damaged files before it writes anything. */
  async run(): Promise<void> {
    const { manifest, names, settings, store } = this.options
    const { restoringFile } = this.#directories
    const node = describeNode(settings)
    const configuration = new SavedCluster(manifest.admin).refounded({ cluster: randomUUID(), node, names })
    await this.#refuseExistingData()
    await this.#refuseDamage()
    try {
      await this.#import.open()
      await disk.createDirectory(dirname(restoringFile))
      await writeAnew(restoringFile, [])
      await disk.syncDirectory(dirname(restoringFile))
      const groups = new Map<number, GroupCheckpoint>()
      groups.set(ADMIN_GROUP, {
        position: refoundedPosition(manifest.admin.position, node.name),
        payload: configuration
      })
      for (const { group, contextId, directory } of configuration.contexts) {
        const saved = this.#contexts.find(context => context.group === group)!
        await this.#copyEvents(saved, await this.#places.of(directory))
        await this.#copyKeys(saved, contextId)
        groups.set(group, {
          position: refoundedPosition(saved.position, node.name),
          payload: saved.checkpoint
        })
      }
      await this.#import.finish(groups)
    } finally {
      await store.close()
    }
    await disk.remove(restoringFile)
    await disk.syncDirectory(dirname(restoringFile))
  }

  async #refuseExistingData(): Promise<void> {
    const { events, state, journal } = this.#directories
    // A new volume has this directory, which only root may read.
    const list = async (directory: string) =>
      (await disk.list(directory)).filter(name => name !== 'lost+found')
    const used: string[] = []
    for (const directory of [state, journal]) if ((await list(directory)).length > 0) used.push(directory)
    for (const name of await list(events))
      if (await this.#places.holdsEvents(join(events, name))) used.push(join(events, name))
    if (used.length > 0)
      throw new Error(
        `This node has data already, in ${used.join(', ')}. Nothing was written. Restore in a new directory, or stop the node and move its data aside`
      )
  }

  async #refuseDamage(): Promise<void> {
    const { folder } = this.options
    for (const context of this.#contexts) {
      const [problem] = await contextProblems(folder, context)
      if (problem !== undefined) throw damagedBackup(folder, problem)
    }
  }

  async #copyEvents({ segments }: SavedContext, directory: string): Promise<void> {
    await disk.createDirectory(directory)
    for (const file of segments) {
      const target = join(directory, segmentFileName(file.summary.segment, this.#suffix))
      checkUnchanged(
        file,
        await writeAnew(target, piecesOf(join(this.options.folder, file.path), file.bytes))
      )
    }
    await disk.syncDirectory(directory)
  }

  async #copyKeys({ keys }: SavedContext, contextId: number): Promise<void> {
    for (const file of keys) {
      const items = await readFile(join(this.options.folder, file.path))
      checkUnchanged(file, sha256Of(items))
      await this.#import.addKeys(contextId, items)
    }
  }
}

export function damagedBackup(folder: string, problem: string): Error {
  return new Error(
    `The backup in ${folder} is damaged: ${problem}. Nothing was written. myelin backup verify says what can still be used`
  )
}

function checkUnchanged(file: BackupFile, sha256: string): void {
  if (sha256 !== file.sha256)
    throw new Error(
      `${file.path} has changed since it was verified. Check the disk of the backup, then restore in a new directory`
    )
}

/** The first start adds tags and journal. Name and address must be right before, because other nodes may join during that start. */
function describeNode(settings: Settings): NodeDescription {
  const { name, advertisedHost, internalAdvertisedHost } = nodeIdentity(settings, hostname())
  return {
    name,
    host: advertisedHost,
    grpcPort: settings.number(`${PREFIX}.port`),
    httpPort: settings.number('server.port'),
    internalHost: internalAdvertisedHost,
    internalPort: settings.number(`${PREFIX}.internal-port`),
    tags: {},
    disk: 0
  }
}
