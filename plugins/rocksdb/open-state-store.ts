import { join } from 'node:path'
import type { Logger } from '../../src/kernel/index.js'
import type { FileSystem } from '../../src/storage/index.js'
import { chooseBinding } from './choose-binding.js'
import { translateEngineError } from './engine-errors.js'
import type { OpenedEngine } from './engine-session.js'
import { EngineStore } from './engine-store.js'
import {
  createEngine,
  describeBinding,
  findInstalledBinding,
  type InstalledBinding
} from './installed-binding.js'
import { probeBinding } from './probe.js'
import { currentRuntime } from './runtime.js'
import { engineLocation, MARKER_FORMAT, readMarker, type StoreMarker, writeMarker } from './store-marker.js'
import { type CachedProber, knownResult, ProbeCache, verifyBinding } from './verify-binding.js'

export interface StateStoreOptions {
  readonly directory: string
  /** The value of `myelin.storage.engine`. */
  readonly engine: string
  /** Name of this program, recorded in the marker of a new directory. */
  readonly createdBy: string
  readonly fs: FileSystem
  readonly log: Logger
  /** Default: `process.platform`. */
  readonly platform?: NodeJS.Platform
}

/** Creates the state store of a node. File access and the choice and loading of a binding are deferred until the store is opened. */
export function createStateStore(options: StateStoreOptions): EngineStore {
  const { directory, fs, log } = options
  return new EngineStore({
    directory,
    log,
    openEngine: () => openEngine(options),
    freeBytes: () => fs.freeBytes(directory)
  })
}

/** Rejects if no installed binding could open the store. Changes nothing, and so assumes that a binding which needs a probe would pass it. */
export async function checkStateStore({
  directory,
  engine,
  fs
}: Pick<StateStoreOptions, 'directory' | 'engine' | 'fs'>): Promise<void> {
  const runtime = currentRuntime()
  await chooseBinding({
    directory,
    setting: engine,
    marker: await readMarker(fs, directory),
    runtime,
    find: findInstalledBinding,
    verify: async installed => knownResult(installed, runtime) ?? { works: true, isFinal: false }
  })
}

/** Opens the engine. The store marker is read before any engine is loaded, and is fsynced before an engine first opens the directory. */
async function openEngine(options: StateStoreOptions): Promise<OpenedEngine> {
  const { directory, fs, log } = options
  await requireDirectorySync(options)
  const marker = await readMarker(fs, directory)
  const installed = await choose(options, marker)
  const next = markerFor(installed, options, marker)
  if (JSON.stringify(marker) !== JSON.stringify(next)) await writeMarker(fs, directory, next)
  const engine = createEngine(installed, engineLocation(directory))
  try {
    await engine.open({ createIfMissing: !next.isInitialized })
  } catch (error) {
    throw translateEngineError(error, directory)
  }
  if (!next.isInitialized) await writeMarker(fs, directory, { ...next, isInitialized: true })
  const isFallback = installed.binding.family === 'leveldb' && options.engine === 'auto'
  const info = { engine: describeBinding(installed), persistent: true, isFallback }
  log.info({ engine: info.engine, directory }, 'state store opened')
  return { engine, info }
}

/**
 * Throws if the file system cannot fsync directories. Without this check, the probe would fail with an obscure error, and the engine would
 * take the blame. Windows is exempt, because the engines do not fsync directories there.
 */
async function requireDirectorySync({
  fs,
  directory,
  platform = process.platform
}: StateStoreOptions): Promise<void> {
  await fs.createDirectory(directory)
  if (platform === 'win32' || (await fs.syncDirectory(directory))) return
  throw new Error(
    `The file system of ${directory} cannot fsync directories, which the state store requires: move the store to another file system (axoniq.axonserver.controldb-path). The event segments and the journal can stay where they are`
  )
}

function markerFor(
  { binding, version, engineVersion }: InstalledBinding,
  { createdBy, directory, log }: StateStoreOptions,
  before: StoreMarker | undefined
): StoreMarker {
  if (before !== undefined && before.binding !== binding.name) {
    const fields = { directory, from: before.binding, to: binding.name }
    log.warn(
      fields,
      'upgrading the state store to a newer engine; the previous engine will no longer be able to open it'
    )
  }
  return {
    format: MARKER_FORMAT,
    family: binding.family,
    binding: binding.name,
    bindingVersion: version,
    ...(engineVersion === undefined ? {} : { engineVersion }),
    createdBy: before?.createdBy ?? createdBy,
    isInitialized: before?.isInitialized ?? false
  }
}

async function choose(
  { directory, engine, log }: StateStoreOptions,
  marker: StoreMarker | undefined
): Promise<InstalledBinding> {
  const runtime = currentRuntime()
  const cache = new ProbeCache(join(directory, 'bindings.json'), runtime)
  const sources: CachedProber = {
    find: async installed => {
      const known = await cache.find(installed)
      // Probe again if the operator has explicitly selected a binding that failed before, because the problem may have been fixed.
      return known?.works === false && engine !== 'auto' ? undefined : known
    },
    store: (installed, result) => cache.store(installed, result),
    probe: installed => probeBinding(installed, directory)
  }
  const { installed, skipped } = await chooseBinding({
    directory,
    setting: engine,
    marker,
    runtime,
    find: findInstalledBinding,
    verify: candidate => verifyBinding(candidate, runtime, sources)
  })
  if (installed.binding.family === 'leveldb' && marker === undefined) {
    log.warn(
      { directory, passedOver: skipped },
      'creating the state store with LevelDB, which cannot be converted to RocksDB later'
    )
  } else if (skipped.length > 0)
    log.debug({ engine: describeBinding(installed), passedOver: skipped }, 'storage engine chosen')
  return installed
}
