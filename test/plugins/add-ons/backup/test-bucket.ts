import { dirname } from 'node:path'
import { BackupCatalog } from '../../../../plugins/add-ons/backup/backup-catalog.js'
import { verifyCommand } from '../../../../plugins/add-ons/backup/commands/verify-command.js'
import { deleteBackup } from '../../../../plugins/add-ons/backup/delete-backup.js'
import { BlockPool, parseBlock } from '../../../../plugins/add-ons/backup/repository/block-pool.js'
import { holdingsOf } from '../../../../plugins/add-ons/backup/repository/garbage-collector.js'
import { repositoryOf } from '../../../../plugins/add-ons/backup/repository/locations.js'
import type { Keyring } from '../../../../plugins/add-ons/backup/repository/sealing.js'
import { type OpenedBackup, openBackup } from '../../../../plugins/add-ons/backup/verify.js'
import { BackupVolume, VERIFY_INTERVAL_MS } from './memory-backups.js'
import { MemoryObjectStore } from './memory-object-store.js'

export const PREFIX = 'memory://bucket/prefix'

/** Returns whether a URL, or a call that ends with one, is that of a block. */
export function isBlock(url: string): boolean {
  return /\/_blocks\/[^/]+\/[^/]+$/.test(url)
}

/** A bucket in memory. Its backups are sealed unless `keyring` says otherwise. */
export class TestBucket extends MemoryObjectStore {
  readonly volume = new BackupVolume(undefined, [this])

  constructor(objects?: Map<string, Buffer>, keyring?: Keyring) {
    super(objects)
    this.volume.verifyIntervalMs = VERIFY_INTERVAL_MS
    if (keyring !== undefined) this.volume.keyring = keyring
  }

  get catalog(): BackupCatalog {
    return new BackupCatalog({ ...this.volume, location: '/backups', destination: PREFIX })
  }

  get blocks(): string[] {
    return [...this.objects.keys()].filter(isBlock)
  }

  /** Returns the blocks that a method was called for. */
  touched(method: string): string[] {
    return this.calls
      .filter(call => call.startsWith(method) && isBlock(call))
      .map(call => call.split(' ')[1]!)
  }

  copy(keyring = this.volume.keyring): TestBucket {
    return new TestBucket(new Map(this.objects), keyring)
  }

  corrupt(url: string): void {
    this.objects.set(url, Buffer.alloc(this.objects.get(url)!.length))
  }

  /** Returns whether any object has a text in clear. */
  has(text: string): boolean {
    return this.objects.entries().some(([url, content]) => url.includes(text) || content.includes(text))
  }

  open(folder: string): Promise<OpenedBackup> {
    return openBackup(repositoryOf(this.volume, folder), folder)
  }

  /** Runs `myelin backup delete`. */
  deleteBackup(folder: string): Promise<void> {
    return deleteBackup(repositoryOf(this.volume, folder), folder)
  }

  /** Verifies everything that claims to be a backup. Returns their URLs, newest first, and the blocks that none of them needs. */
  async audit(): Promise<{ folders: string[]; garbage: string[] }> {
    const { backups } = await this.catalog.list()
    const folders = backups.filter(({ state }) => state !== 'incomplete').map(({ folder }) => folder)
    const used = new Set<string>()
    for (const folder of folders) {
      const backup = await this.open(folder)
      await verifyCommand(backup)
      const pool = new BlockPool(undefined as never, dirname(folder), backup.manifest)
      for (const ref of holdingsOf(backup.manifest).lists.flat()) used.add(pool.urlOf(parseBlock(ref)))
    }
    return { folders, garbage: this.blocks.filter(url => !used.has(url)) }
  }
}
