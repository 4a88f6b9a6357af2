import assert from 'node:assert'
import type { CommittedEntry } from '../../../consensus/index.js'
import { type EntryHeader, entryBody } from '../../core/entry.js'
import type { FeatureState, StateServices } from '../../core/feature.js'
import {
  type ContextPlugins,
  epochAfter,
  interceptorKey,
  NO_PLUGINS,
  nextEpoch
} from '../../core/interceptor-fence.js'
import { interceptorStamp } from '../../core/staged-events.js'
import { bucketForAggregate } from '../../core/state/keys.js'

/** The feature version that introduced conditional changes. */
export const CONDITION_FEATURE_VERSION = 7

/** The log entry kinds of the plugin feature. */
export const PluginEntry = {
  /** Body: `ContextPlugins` as JSON. */
  setPlugins: 60,
  /** Body: a `ValueChange` as JSON. */
  changeValues: 61
} as const

/** Bucket: one plugin. Suffix: a key in UTF-8. Value: its value in UTF-8. */
export const PluginKeyKind = { value: 0x70 } as const

/** Sets some keys of one plugin atomically. A null value deletes the key. */
export interface ValueChange {
  readonly plugin: string
  readonly entries: readonly (readonly [key: string, value: string | null])[]
  /** If set, the keys that have a value keep it. */
  readonly ifAbsent: boolean
  /** The requester's name, if the change destroys keys. Such a change is recorded as an erasure. */
  readonly erasedBy?: string | undefined
  /** The id of the erasure, chosen by the leader. An entry from before feature version 7 may lack it, and leaves no record. */
  readonly erasureId?: string
  /** The number of rewrapped keys, if the erasure completes the rotation of a secret. */
  readonly rotatedKeys?: number | undefined
  /** If set, nothing is changed unless these keys have these values. Null expects a key to be absent. */
  readonly expected?: readonly (readonly [key: string, value: string | null])[] | undefined
}

export interface PluginStateDeps {
  readonly transformations: {
    recordErasure(erasure: {
      id: string
      kind: 'shred' | 'rotation'
      atMs: number
      requester: string
      count: number
    }): void
  }
}

export interface SavedPlugins extends ContextPlugins {
  readonly epoch: number
}

/** The replicated copy of a context's plugins, and the values that those plugins store. */
export class PluginFeatureState implements FeatureState<SavedPlugins | undefined> {
  /** The result of `prepare`: the current values of the keys in the next entry, and whether its condition holds. */
  #prepared: { readonly current: readonly (string | null)[]; readonly holds: boolean } | undefined
  /** By plugin; see `watch`. */
  readonly #watches = new Map<string, AbortController>()

  constructor(
    private readonly context: StateServices,
    private saved: SavedPlugins | undefined,
    private readonly deps: PluginStateDeps
  ) {
    if (saved !== undefined) this.#use(saved)
  }

  get plugins(): ContextPlugins {
    return this.saved ?? NO_PLUGINS
  }

  async get(plugin: string, key: string): Promise<string | null> {
    const value = await this.context.overlay.get(this.#bucket(plugin), Buffer.from(key))
    return value?.toString() ?? null
  }

  /** Returns a signal that is aborted when a value of the plugin is overwritten or deleted, or when this state is closed. */
  watch(plugin: string): AbortSignal {
    return this.#watches.getOrInsertComputed(plugin, () => new AbortController()).signal
  }

  async hasValues(plugin: string): Promise<boolean> {
    return (await this.context.overlay.range(this.#bucket(plugin), { limit: 1 })).length > 0
  }

  /** Returns up to `limit` entries whose keys follow `after`, in the order of their UTF-8 bytes. */
  async list(plugin: string, after: string | undefined, limit: number): Promise<[string, string][]> {
    const gte = Buffer.from(after === undefined ? '' : `${after}\0`)
    const items = await this.context.overlay.range(this.#bucket(plugin), { gte, limit })
    return items.map(({ suffix, value }) => [suffix.toString(), value.toString()])
  }

  /** Returns whether the keys that a change expects have the expected values. */
  async holds({ plugin, expected = [] }: ValueChange): Promise<boolean> {
    const values = await Promise.all(expected.map(([key]) => this.get(plugin, key)))
    return expected.every(([, value], i) => value === values[i])
  }

  prepare({ kind }: EntryHeader, data: Buffer): Promise<void> | undefined {
    if (kind !== PluginEntry.changeValues) return undefined
    const change = decode<ValueChange>(data)
    const values = change.entries.map(([key]) => (change.ifAbsent ? this.get(change.plugin, key) : null))
    return Promise.all([Promise.all(values), this.holds(change)]).then(([current, holds]) => {
      this.#prepared = { current, holds }
    })
  }

  /** Returns the values that the keys of a `ValueChange` have afterwards, or none if its condition does not hold. */
  apply({ kind, storedAtMs }: EntryHeader, { data }: CommittedEntry): (string | null)[] | undefined {
    if (kind === PluginEntry.changeValues) return this.#change(decode(data), storedAtMs)
    const { revision, records } = decode<ContextPlugins>(data)
    if (revision <= this.plugins.revision) return undefined

    const epoch = nextEpoch(this.context.fence, interceptorKey({ revision, records }))
    this.#use({ revision, records, epoch })
    return undefined
  }

  /** Has `apply` refuse all events and snapshots that have been proposed so far. Call it during `apply`. */
  advanceEpoch(): void {
    this.#use({ ...this.plugins, epoch: epochAfter(this.context.fence) })
  }

  save(): SavedPlugins | undefined {
    return this.saved
  }

  async close(): Promise<void> {
    for (const plugin of this.#watches.keys()) this.#endWatch(plugin)
  }

  #endWatch(plugin: string): void {
    this.#watches.get(plugin)?.abort()
    this.#watches.delete(plugin)
  }

  #use(saved: SavedPlugins): void {
    this.saved = saved
    this.context.fence = { key: interceptorKey(saved), epoch: saved.epoch, stamp: interceptorStamp(saved) }
    const { options } = this.context
    options.manager.onPluginsChanged(options, saved)
  }

  #change(
    { plugin, entries, ifAbsent, erasedBy: requester, erasureId: id = '', rotatedKeys }: ValueChange,
    atMs: number
  ): (string | null)[] {
    const { current, holds } = this.#prepared ?? assert.fail('prepare() must be called before apply()')
    this.#prepared = undefined
    // Entries of earlier feature versions were applied unconditionally, and a replay must reach the same state.
    if (!holds && this.context.featureVersion >= CONDITION_FEATURE_VERSION) return []
    if (!ifAbsent) this.#endWatch(plugin)
    const kind = rotatedKeys === undefined ? 'shred' : 'rotation'
    const count = rotatedKeys ?? entries.length
    if (requester !== undefined) this.deps.transformations.recordErasure({ id, kind, atMs, requester, count })
    const { overlay } = this.context
    const bucket = this.#bucket(plugin)
    return entries.map(([key, value], i) => {
      if (current[i] !== null) return current[i]!
      if (value === null) overlay.delete(bucket, Buffer.from(key))
      else overlay.put(bucket, Buffer.from(key), Buffer.from(value))
      return value
    })
  }

  #bucket(plugin: string): Buffer {
    return bucketForAggregate(PluginKeyKind.value, this.context.keySpace, plugin)
  }
}

function decode<T>(entry: Buffer): T {
  return JSON.parse(entryBody(entry).toString()) as T
}
