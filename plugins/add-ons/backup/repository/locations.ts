import { join } from 'node:path'
import { systemClock } from '../../../../src/kernel/index.js'
import type { FileSystem, ObjectStore } from '../../../../src/storage/index.js'
import { BadRequest } from '../../../../src/wire/index.js'
import { INCOMPLETE_FILE, MANIFEST_FILES } from '../manifest.js'
import { BackupCache } from './backup-cache.js'
import type { BackupRepository } from './backup-repository.js'
import { BLOCKS_DIRECTORY } from './block-pool.js'
import { Bucket } from './bucket.js'
import { type BucketOptions, BucketRepository } from './bucket-repository.js'
import { DirectoryRepository } from './directory-repository.js'
import { NO_KEYS } from './sealing.js'

/** Everything that can store backups. */
export interface BackupStorage extends Partial<BucketOptions> {
  readonly fs: FileSystem
  readonly objectStores?: readonly ObjectStore[]
}

/** It has no room for credentials or an endpoint. The length leaves room for a block's name in a key of 1,024 bytes. */
const BUCKET_URL = /^(?=.{1,700}$)[a-z][a-z0-9+.-]*:\/(\/[\w.=-]+)+\/?$/
const RESERVED: readonly string[] = ['.', '..', BLOCKS_DIRECTORY, INCOMPLETE_FILE, ...MANIFEST_FILES]

/** Returns whether a location is meant as a URL, even if it is mistyped. */
export function isUrl(location: string): boolean {
  return /^(s3:|[a-z][a-z0-9+.-]+:\/)/i.test(location)
}

/** Returns a URL without its final slash. Throws a BadRequest if it is invalid, without quoting it, because it might contain a password. */
export function parseBucketUrl(url: string, source = 'The URL'): string {
  if (BUCKET_URL.test(url) && !url.split('/').some(name => RESERVED.includes(name)))
    return url.replace(/\/$/, '')
  throw new BadRequest(
    `${source} is invalid. Use the form s3://bucket/prefix, with only letters, digits and . _ = - in its names, and without the names ${RESERVED.join(' ')}. Set credentials and the endpoint in the environment`
  )
}

/** Returns the repository for a path or a valid URL. `signal` cancels its requests. Throws a BadRequest if no plugin handles the scheme. */
export function repositoryOf(
  storage: BackupStorage,
  location: string,
  signal: AbortSignal = new AbortController().signal
): BackupRepository {
  const { fs, objectStores = [], keyring = NO_KEYS, cache = new BackupCache(), clock = systemClock } = storage
  const { trustsCache = false, isUnbounded = false } = storage
  if (!isUrl(location)) return new DirectoryRepository(fs, cache)
  const store = objectStores.find(({ scheme }) => location.startsWith(`${scheme}:`))
  if (store === undefined)
    throw new BadRequest(
      `No plugin can store backups in ${location}. Check the scheme, which is s3 for all S3-compatible services, and that myelin.plugins has the add-on s3`
    )
  return new BucketRepository(new Bucket(store, signal), { keyring, cache, clock, trustsCache, isUnbounded })
}

/** Like `path.join`, but also for a URL. */
export function childOf(location: string, name: string): string {
  return isUrl(location) ? `${location}/${name}` : join(location, name)
}
