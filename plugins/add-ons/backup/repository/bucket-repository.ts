import { dirname } from 'node:path/posix'
import {
  type BackupFile,
  encodeManifest,
  hasManifest,
  INCOMPLETE_FILE,
  MANIFEST_FILES,
  type Manifest
} from '../manifest.js'
import { openBackup } from '../verify.js'
import {
  type Backup,
  type BackupDraft,
  BackupFileError,
  type BackupRepository,
  BucketError,
  type DraftOptions
} from './backup-repository.js'
import { BLOCKS_DIRECTORY, BlockPool, blocksOfBackup, TRANSFERS_MAX } from './block-pool.js'
import type { Bucket } from './bucket.js'
import { BucketDraft } from './bucket-draft.js'

const OBJECTS: readonly string[] = [...MANIFEST_FILES, INCOMPLETE_FILE]

/**
 * Stores each backup as a manifest, and its files as blocks in a shared pool (ADR 69). The `incomplete` marker exists from the start of a
 * backup until the garbage has been collected. It thus shows that the pool may have blocks that no manifest lists.
 */
export class BucketRepository implements BackupRepository {
  readonly isRemote = true

  constructor(private readonly bucket: Bucket) {}

  /** Omits other programs' objects, for each of which a search would make several requests. */
  async list(directory: string): Promise<string[]> {
    return [...(await this.bucket.list(directory))]
      .filter(([name, bytes]) => (bytes === undefined ? name !== BLOCKS_DIRECTORY : OBJECTS.includes(name)))
      .map(([name]) => name)
  }

  async requireComplete(directory: string): Promise<void> {
    if (!hasManifest(await this.list(directory)))
      throw new Error(
        `${directory} is not a complete backup. Specify one that "myelin backup list URL" shows. To restore or verify the newest one under this URL, add --latest`
      )
  }

  async incompleteOwner(): Promise<string> {
    return ''
  }

  async readManifest(directory: string, name: string, bytesMax: number): Promise<Buffer> {
    const content = await this.bucket.get(`${directory}/${name}`, bytesMax)
    if (content !== undefined) return content
    if (name === MANIFEST_FILES[0]) throw new BackupFileError('is missing')
    // The second copy is written last and deleted first, so an intact backup may lack it.
    return this.readManifest(directory, MANIFEST_FILES[0], bytesMax)
  }

  async *read(directory: string, owner: string, file: BackupFile): AsyncIterable<Buffer> {
    try {
      yield* new BlockPool(this.bucket, directory, owner).read(file)
    } catch (error) {
      if (!(error instanceof BackupFileError) || hasManifest(await this.list(directory))) throw error
      throw new BucketError(
        `${directory} was removed while it was being read, probably by pruning. Use a later backup`
      )
    }
  }

  async begin(options: DraftOptions): Promise<BackupDraft> {
    const { bucket } = this
    const { directory, owner } = options
    await bucket.put(`${directory}/${INCOMPLETE_FILE}`, Buffer.from(owner))
    // The new marker takes the place of those from interrupted runs. A node that may not delete must still get its backup.
    for (const sibling of await this.#siblings(directory)) {
      const marker = `${sibling}/${INCOMPLETE_FILE}`
      if (String(await bucket.get(marker, owner.length + 1)) === owner)
        await bucket.delete(marker).catch(() => {})
    }
    const pool = new BlockPool(bucket, directory, owner)
    return new BucketDraft({ ...options, repository: this, bucket, pool, sizes: await bucket.list(pool.url) })
  }

  async replaceManifest(directory: string, manifest: Manifest): Promise<void> {
    const content = encodeManifest(manifest)
    for (const name of MANIFEST_FILES) await this.bucket.put(`${directory}/${name}`, content)
  }

  async remove(directory: string): Promise<void> {
    for (const name of MANIFEST_FILES.toReversed()) await this.bucket.delete(`${directory}/${name}`)
  }

  /** Deletes nothing unless it can read every manifest, because an unreadable one may need any block. */
  async collectGarbage({ directory, manifest }: Backup): Promise<void> {
    const { bucket } = this
    const pool = new BlockPool(bucket, directory, manifest.owner)
    const unused = await bucket.list(pool.url)
    for (const { name } of blocksOfBackup(manifest)) unused.delete(name)
    // A listing has no checksum, and a backup whose name was corrupted on its way would lose its blocks.
    const siblings = new Set([...(await this.#siblings(directory)), ...(await this.#siblings(directory))])
    for (const sibling of siblings) {
      // Another node may be writing or removing this backup.
      const other = await openBackup(this, sibling).catch(async () =>
        hasManifest(await this.list(sibling)) ? openBackup(this, sibling) : undefined
      )
      if (other?.manifest.owner !== manifest.owner) continue
      if (other.hasStaleCopy) await this.replaceManifest(sibling, other.manifest)
      for (const { name } of blocksOfBackup(other.manifest)) unused.delete(name)
    }
    const names = unused.keys()
    const deleteRest = async () => {
      for (const name of names) await bucket.delete(pool.urlOf(name))
    }
    // No deletion may still be running when the next backup starts.
    for (const result of await Promise.allSettled(Array.from({ length: TRANSFERS_MAX }, deleteRest)))
      if (result.status === 'rejected') throw result.reason
    await bucket.delete(`${directory}/${INCOMPLETE_FILE}`)
  }

  async #siblings(directory: string): Promise<string[]> {
    const parent = dirname(directory)
    return (await this.list(parent)).map(name => `${parent}/${name}`).filter(other => other !== directory)
  }
}
