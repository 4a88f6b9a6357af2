import { join } from 'node:path'
import type { EventStore } from '../../src/eventstore/index.js'
import type { Clock } from '../../src/kernel/index.js'
import type { Backups } from './backups.js'
import { disk } from './files.js'
import { MANIFEST_FILES, type SavedContext } from './manifest.js'
import { openBackup } from './verify.js'

/** The manual of Axon Server gives a script this long for all its requests. */
const SAME_BACKUP_MS = 30 * 60_000
/** Scripts copy the files away, and expect no whole backups to pile up. One may still be copying the previous backup. */
const KEEP = 2

/** Backups for scripts that were written for Axon Server. They ask for files in several requests, which must all see the same backup. */
export class ScriptBackups {
  #newest: { readonly folder: string; readonly endedMs: number } | undefined
  #running: Promise<string> | undefined

  constructor(
    private readonly backups: Backups,
    private readonly eventStore: EventStore,
    private readonly clock: Clock
  ) {}

  /** Resolves with the folder of a new backup, when that is complete. */
  create(): Promise<string> {
    this.#running ??= this.#create().finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  /** The folder of the backup that the running script has made. Makes one if there is none. */
  async current(): Promise<string> {
    const newest = this.#newest
    const isRecent =
      this.#running === undefined &&
      newest !== undefined &&
      this.clock.monotonicMs() - newest.endedMs < SAME_BACKUP_MS
    return isRecent && (await disk.exists(join(newest.folder, MANIFEST_FILES[0])))
      ? newest.folder
      : this.create()
  }

  /** A context in the current backup; undefined if it was created later. Throws AXONIQ-6000 if this node does not store it. */
  async context(name: string): Promise<{ folder: string; saved: SavedContext | undefined }> {
    this.eventStore.get(name)
    const folder = await this.current()
    const { manifest } = await openBackup(folder)
    return { folder, saved: manifest.contexts.find(context => context.name === name) }
  }

  async #create(): Promise<string> {
    const { done } = await this.backups.begin(`controldb-backups/controldb${this.clock.now()}`, KEEP)
    const { folder } = await done
    this.#newest = { folder, endedMs: this.clock.monotonicMs() }
    return folder
  }
}
