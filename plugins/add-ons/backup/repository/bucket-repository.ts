import { basename, dirname } from 'node:path/posix'
import type { Clock } from '../../../../src/kernel/index.js'
import { BackupFileError, fileProblem, mapAhead } from '../files.js'
import { type BackupHeader, headerOf } from '../header.js'
import {
  type BackupFile,
  CHECKSUM_LINE_BYTES,
  encodeManifest,
  FORMAT_VERSION,
  hasManifest,
  INCOMPLETE_FILE,
  MANIFEST_BYTES_MAX,
  MANIFEST_FILES,
  type Manifest,
  parseJson,
  parseManifestFile
} from '../manifest.js'
import { validateHeader } from '../validate-manifest.js'
import { openBackup, unusableBackupError } from '../verify.js'
import type { BackupCache } from './backup-cache.js'
import {
  type BackupDraft,
  type BackupRef,
  type BackupRepository,
  BucketError,
  type DraftOptions,
  type Leftover
} from './backup-repository.js'
import {
  BLOCK_BYTES,
  BLOCKS_DIRECTORY,
  BlockPool,
  parseBlock,
  poolNameOf,
  TRANSFERS_MAX
} from './block-pool.js'
import type { Bucket } from './bucket.js'
import { BucketDraft } from './bucket-draft.js'
import { GarbageCollector } from './garbage-collector.js'
import { encodeManifestObject, ManifestObject } from './manifest-object.js'
import { loadPages, storePages } from './manifest-pages.js'
import { readOldBlocks } from './old-block-pool.js'
import { MARKER_CONTENT, PoolMarkers } from './pool-markers.js'
import type { Keyring } from './sealing.js'

export interface BucketOptions {
  readonly keyring: Keyring
  readonly cache: BackupCache
  readonly clock: Clock
  /** Whether to rely on what the cache says about the backups under a prefix, and on their blocks being there. */
  readonly trustsCache: boolean
  /** Whether a manifest may take any time to read. Otherwise it is refused if it could stall a node's clients. */
  readonly isUnbounded: boolean
}

const OBJECTS: readonly string[] = [...MANIFEST_FILES, INCOMPLETE_FILE]
/** Enough for the header of a backup with 30 contexts. */
const FIRST_READ_BYTES = 16 * 1024
/** Unless `isUnbounded`, the limit for a manifest's object, and for all its pages unless they are sealed. */
const BYTES_MAX = 32 * 1024 * 1024
/** Unless `isUnbounded`, the limit for JSON that is not authenticated. Parsing that many values takes some tens of milliseconds. */
const VALUES_MAX = 250_000
/** A real page has more than 20 bytes for each value. */
const PAGE_BYTES_PER_VALUE_MIN = 12

/** Stores each backup as a manifest, and its files as blocks in a shared pool (ADR 69 and 79). Nothing in the bucket is trusted. */
export class BucketRepository implements BackupRepository {
  readonly isRemote = true
  /** The backups whose headers this instance has put into the cache. */
  readonly #read = new Set<string>()
  readonly #pools = new WeakMap<Manifest, BlockPool>()
  readonly #garbage: GarbageCollector
  #unsealedBytes = 0

  constructor(
    private readonly bucket: Bucket,
    private readonly options: BucketOptions
  ) {
    this.#garbage = new GarbageCollector(this, bucket, options)
  }

  /** Omits other programs' objects, for each of which a search would make several requests. */
  async list(directory: string): Promise<string[]> {
    return [...(await this.bucket.list(directory))]
      .filter(([name, bytes]) => bytes === undefined || OBJECTS.includes(name))
      .map(([name]) => name)
  }

  async requireComplete(directory: string): Promise<void> {
    if (!hasManifest(await this.list(directory)))
      throw new Error(
        `${directory} is not a complete backup. Specify one that "myelin backup list URL" shows. With "backup restore" and "backup verify", --latest finds the newest one under a URL`
      )
  }

  async incompleteOwner(): Promise<string> {
    return ''
  }

  async header(directory: string): Promise<BackupHeader | undefined> {
    if (basename(directory) === BLOCKS_DIRECTORY) return undefined
    const { cache, trustsCache } = this.options
    const known = trustsCache || this.#read.has(directory) ? cache.headers.get(directory) : undefined
    if (known !== undefined) return known
    this.#forget(directory)
    const problems: string[] = []
    for (const name of MANIFEST_FILES) {
      const header = await this.#readHeader(directory, name).catch(fileProblem)
      if (typeof header === 'string') problems.push(`${name} ${header}`)
      if (typeof header !== 'object') continue
      if (!this.#read.has(directory)) this.#countHeader(directory, header)
      cache.headers.set(directory, header)
      this.#read.add(directory)
      return header
    }
    if (problems.length > 0) throw unusableBackupError(directory, problems)
    return undefined
  }

  async readManifest(directory: string, name: string): Promise<Buffer> {
    const bytesMax = this.options.isUnbounded ? MANIFEST_BYTES_MAX : BYTES_MAX
    const content = await this.bucket.get(`${directory}/${name}`, bytesMax + 1)
    if (content !== undefined && content.length > bytesMax)
      throw new BackupFileError(`is larger than ${bytesMax} bytes`)
    if (content !== undefined) return content
    if (name === MANIFEST_FILES[0]) throw new BackupFileError('is missing')
    // The second copy is written last and deleted first, so an intact backup may lack it.
    return this.readManifest(directory, MANIFEST_FILES[0])
  }

  async parseManifest(directory: string, content: Buffer): Promise<unknown> {
    const object = ManifestObject.of(directory, content, this.options.keyring)
    const valuesMax = this.#valuesMax(object)
    const json = object ? parseJson(object.body(content), valuesMax) : parseManifestFile(content, valuesMax)
    const body = json as Partial<Manifest> | null
    if (typeof body?.owner !== 'string') return json
    // Only a sealed manifest may have keys, because they mark it as trusted.
    if (!object?.isSealed) Object.assign(body, { dataKeys: undefined, pages: undefined })
    if (object !== undefined) await this.#loadPages({ directory, manifest: body as Manifest })
    return body
  }

  async *read(backup: BackupRef, file: BackupFile): AsyncIterable<Buffer> {
    const pool = this.#poolOf(backup)
    try {
      yield* backup.manifest.format === 1 ? readOldBlocks(this.bucket, pool.url, file) : pool.read(file)
    } catch (error) {
      if (!(error instanceof BackupFileError) || hasManifest(await this.list(backup.directory))) throw error
      throw new BucketError(
        `${backup.directory} was removed while it was being read, probably by pruning. Use a later backup`
      )
    }
  }

  begin(options: DraftOptions): Promise<BackupDraft> {
    const { keyring, clock, trustsCache } = this.options
    const { directory, owner } = options
    const key = keyring.current?.dataKeyOf(owner)
    const dataKeys = key && { [key.id]: key.secret.toString('base64') }
    return BucketDraft.begin({
      ...options,
      bucket: this.bucket,
      pool: new BlockPool(this.bucket, dirname(directory), { owner, format: FORMAT_VERSION, dataKeys }),
      keyId: key?.id,
      markers: new PoolMarkers(this.bucket, dirname(directory), clock),
      garbage: this.#garbage,
      trustsCache,
      putManifest: (manifest, contexts) => this.#putManifest(directory, manifest, contexts),
      removeManifest: () => this.remove(directory)
    })
  }

  async replaceManifest(directory: string, manifest: Manifest): Promise<void> {
    const pages = new Map(manifest.pages?.map(ref => [parseBlock(ref).sha256, ref]))
    if (manifest.format === 1) return this.#put(directory, encodeManifest(manifest))
    const { contexts } = await storePages(manifest, async (_, sha256) => {
      if (pages.has(sha256)) return pages.get(sha256)!
      throw new Error('its lists of files are not divided into pages in the usual way')
    })
    await this.#putManifest(directory, manifest, contexts)
  }

  async remove(directory: string): Promise<void> {
    this.#forget(directory)
    for (const name of MANIFEST_FILES.toReversed()) await this.bucket.delete(`${directory}/${name}`)
  }

  altering(directories: readonly string[], isAbandoned: boolean, work: () => Promise<void>): Promise<void> {
    return this.#garbage.altering(directories, isAbandoned, work)
  }

  async listLeftovers(parent: string, backups: ReadonlySet<string>): Promise<Leftover[]> {
    const { markers, pools } = await new PoolMarkers(this.bucket, parent, this.options.clock).list()
    const unfinished = markers.filter(
      ({ name, kind }) => kind !== 'claim' || !backups.has(`${parent}/${name}`)
    )
    const leftovers = [...new Set(unfinished.map(({ name }) => `${parent}/${name}`))].map(directory => ({
      directory,
      isUncertain: false
    }))
    // Release 0.5 wrote no markers, so it would take every manifest and a listing of all blocks to tell whether they are all in use.
    const claimed = new Set(markers.map(({ name }) => `${parent}/${name}`))
    const isUncertain = [...backups].some(backup => dirname(backup) === parent && !claimed.has(backup))
    for (const pool of new Set(pools).difference(new Set(markers.map(({ pool }) => pool)))) {
      const directory = `${parent}/${BLOCKS_DIRECTORY}/${pool}`
      if (!(await this.bucket.isEmpty(directory))) leftovers.push({ directory, isUncertain })
    }
    return leftovers
  }

  async verifyRest(backup: BackupRef): Promise<string[]> {
    const { directory, manifest } = backup
    const problems: string[] = []
    const verifyPage = (ref: string) => this.#poolOf(backup).get(parseBlock(ref)).catch(fileProblem)
    for await (const page of mapAhead(manifest.pages ?? [], TRANSFERS_MAX, verifyPage))
      if (typeof page === 'string') problems.push(`manifest ${page}`)
    const markers = new PoolMarkers(this.bucket, dirname(directory), this.options.clock)
    const url = markers.urlOf({
      pool: poolNameOf(headerOf(manifest)),
      name: basename(directory),
      kind: 'claim'
    })
    const content = await this.bucket.get(url, MARKER_CONTENT.length + 1)
    return content?.equals(MARKER_CONTENT) === false ? [...problems, `${url} was modified`] : problems
  }

  /** Returns undefined if that copy of the manifest does not exist. */
  async #readHeader(directory: string, name: string): Promise<BackupHeader | undefined> {
    const { cache, keyring } = this.options
    const start = await this.bucket.get(`${directory}/${name}`, FIRST_READ_BYTES)
    if (start === undefined) return undefined
    const object = ManifestObject.of(directory, start, keyring)
    if (object === undefined)
      return cache.headerFor(start.toString('latin1', 0, CHECKSUM_LINE_BYTES), () =>
        openBackup(this, directory).then(
          ({ manifest }) => headerOf(manifest),
          async (error: Error) =>
            error instanceof BucketError || !hasManifest(await this.list(directory))
              ? Promise.reject(error)
              : error
        )
      )
    const bytes =
      object.headerEnd <= start.length
        ? start
        : await this.bucket.get(`${directory}/${name}`, object.headerEnd)
    if (bytes === undefined) return undefined
    const header = await validateHeader(parseJson(object.header(bytes), this.#valuesMax(object)), directory)
    const needsFormerKey = object.isSealed && object.key !== keyring.current
    return { ...header, isSealed: object.isSealed, needsFormerKey }
  }

  /** Throws once the unsealed headers are too large in all, because a listing holds and sorts them together. */
  #countHeader(directory: string, header: BackupHeader): void {
    if (header.isSealed || this.options.isUnbounded) return
    this.#unsealedBytes += JSON.stringify(header).length
    if (this.#unsealedBytes > BYTES_MAX)
      throw new Error(
        `${directory} was not read, because there are too many unsealed backups. Delete some, or set myelin.backup.key`
      )
  }

  #valuesMax(object: ManifestObject | undefined): number {
    return object?.isSealed || this.options.isUnbounded ? Number.POSITIVE_INFINITY : VALUES_MAX
  }

  async #loadPages(backup: BackupRef): Promise<void> {
    const { cache, isUnbounded } = this.options
    const pool = this.#poolOf(backup)
    let bytesLeft = isUnbounded || backup.manifest.dataKeys ? MANIFEST_BYTES_MAX : BYTES_MAX
    await loadPages(backup.manifest, async ref => {
      const block = parseBlock(ref)
      bytesLeft -= block.bytes
      if (
        !/^[0-9a-f]{64}$/.test(block.sha256) ||
        !(block.bytes > 0 && block.bytes <= BLOCK_BYTES) ||
        bytesLeft < 0
      )
        throw new BackupFileError('has an invalid page, or too many')
      const key = `${pool.url}/${ref}`
      const page =
        cache.pages.get(key) ?? parseJson(await pool.get(block), block.bytes / PAGE_BYTES_PER_VALUE_MIN)
      if (Array.isArray(page)) cache.pages.set(key, page, { size: block.bytes })
      return page
    })
  }

  #poolOf({ directory, manifest }: BackupRef): BlockPool {
    return this.#pools.getOrInsertComputed(manifest, () => {
      const currentKey = this.options.keyring.current?.dataKeyOf(manifest.owner)
      return new BlockPool(this.bucket, dirname(directory), manifest, currentKey?.id)
    })
  }

  /** `contexts` have references to their pages. A sealed manifest gets the current key, whichever it had before. */
  #putManifest(directory: string, manifest: Manifest, contexts: readonly object[]): Promise<void> {
    const key = manifest.dataKeys && this.options.keyring.all[0]!
    const body = { ...manifest, contexts, pages: undefined }
    return this.#put(directory, encodeManifestObject(directory, key, headerOf(manifest), body))
  }

  /** Reads each copy back, because pruning is about to rely on it. */
  async #put(directory: string, content: Buffer): Promise<void> {
    this.#forget(directory)
    for (const url of MANIFEST_FILES.map(name => `${directory}/${name}`)) {
      await this.bucket.put(url, content)
      const isStored = async () => (await this.bucket.get(url, content.length + 1))?.equals(content)
      // A download may have been corrupted on its way.
      if (!(await isStored()) && !(await isStored()))
        throw new Error(
          `Verification failed: ${url} differs from what was uploaded. Check the storage service`
        )
    }
  }

  #forget(directory: string): void {
    this.options.cache.headers.delete(directory)
    this.options.cache.holdings.delete(directory)
  }
}
