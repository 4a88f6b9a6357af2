import { Mutex } from '../../../kernel/index.js'
import { decodeEntryHeader, encodeEntry } from '../../core/entry.js'
import { type ApiServices, defineFeature } from '../../core/feature.js'
import type { ContextPlugins } from '../../core/interceptor-fence.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import type { FeatureCheckpoints } from '../../core/state-schema.js'
import {
  CONDITION_FEATURE_VERSION,
  PluginEntry,
  PluginFeatureState,
  PluginKeyKind,
  type PluginStateDeps,
  type SavedPlugins,
  type ValueChange
} from './plugin-state.js'

const NAME = 'plugins'
/** The feature version that introduced plugins per context. */
const PLUGIN_FEATURE_VERSION = 5

/** Replicates which plugins a context has, and the values that they store. `src/activation` runs them. */
export class PluginApi {
  /** Makes erasures and conditional overwrites take turns. Each has a caller that is waiting for it, which bounds the queue. */
  readonly #overwrites = new Mutex()

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<PluginFeatureState>
  ) {}

  /** The plugins as of the last entry that this node has applied. */
  get plugins(): ContextPlugins {
    return this.state.current.plugins
  }

  /** Resolves once all members of the context support plugins. Rejects with AXONIQ-2311 after 5 s. */
  requireSupport(): Promise<void> {
    return this.store.requireFeatureVersion(PLUGIN_FEATURE_VERSION, 'Plugins')
  }

  /** Copies a revision into the log, unless the log has a newer one. Requires the leader. */
  async setPlugins({ revision, records }: ContextPlugins): Promise<void> {
    await this.requireSupport()
    const { sequencer, group } = this.store.options
    // Bypass `store.propose`, so that a plugin can be paused even while the disk is nearly full.
    await sequencer.propose(group, this.#encode(PluginEntry.setPlugins, { revision, records }))
  }

  /** Reads values from this replica, without a read barrier. A missing key is null. */
  get(plugin: string, keys: readonly string[]): Promise<(string | null)[]> {
    return this.state.read(state => Promise.all(keys.map(key => state.get(plugin, key))))
  }

  /** Returns a signal that is aborted as soon as this replica may have lost or changed one of the plugin's values. */
  watch(plugin: string): Promise<AbortSignal> {
    return this.state.read(async state => state.watch(plugin))
  }

  /** Returns whether a plugin has stored any value, without a read barrier. */
  hasValues(plugin: string): Promise<boolean> {
    return this.state.read(state => state.hasValues(plugin))
  }

  /** Returns up to `limit` entries whose keys follow `after`, from this replica and without a read barrier. */
  list(plugin: string, after: string | undefined, limit: number): Promise<[string, string][]> {
    return this.state.read(state => state.list(plugin, after, limit))
  }

  /**
   * Changes values, and returns those that the keys then have, or none if the condition does not hold. The keys must be distinct. Requires
   * the leader.
   */
  async change(change: ValueChange): Promise<(string | null)[]> {
    await this.requireSupport()
    if (change.ifAbsent || (change.expected ?? change.erasedBy) === undefined) return this.#propose(change)
    if (change.expected === undefined) return this.#overwrites.run(() => this.#propose(change))
    await this.store.requireFeatureVersion(
      CONDITION_FEATURE_VERSION,
      "Conditional writes to a plugin's state"
    )
    return this.#overwrites.run(async () => {
      // Even an entry whose condition fails stays in the journal, where it would bring back a value that has just been erased and purged.
      await this.store.caughtUp()
      return (await this.state.read(state => state.holds(change))) ? this.#propose(change) : []
    })
  }

  async #propose(change: ValueChange): Promise<(string | null)[]> {
    // Overwriting a value must be possible at the quota, because it may erase personal data.
    const rule = change.ifAbsent ? 'limited' : 'headroom'
    const body =
      change.erasedBy === undefined ? change : { ...change, erasureId: this.store.options.randomId() }
    return (await this.store.propose(this.#encode(PluginEntry.changeValues, body), rule)) as (string | null)[]
  }

  #encode(kind: number, body: ContextPlugins | ValueChange): Buffer {
    return encodeEntry(this.store.header(kind), Buffer.from(JSON.stringify(body)))
  }
}

/** The plugins of a context. The feature adds nothing to the checkpoints of a context that has never had one. */
export const pluginFeature = defineFeature({
  name: NAME,
  entryKinds: PluginEntry,
  keyKinds: PluginKeyKind,
  // Compacting these keys is what erases an overwritten encryption key.
  eventKeyKinds: [PluginKeyKind.value],
  featureVersion: CONDITION_FEATURE_VERSION,
  open: (context, saved: SavedPlugins | undefined, deps: PluginStateDeps) =>
    new PluginFeatureState(context, saved, deps),
  // The values are opaque, and the copied events may be unreadable without them.
  cut: (cut, saved) => cut.carry(PluginKeyKind.value).then(() => saved),
  serve: (store, state) => new PluginApi(store, state),
  async recover({ remaining }, saved) {
    let hasPlugins = saved !== undefined
    for await (const { data } of remaining())
      hasPlugins ||= decodeEntryHeader(data).kind === PluginEntry.setPlugins
    return hasPlugins ? { bypassesFence: true, claim: () => undefined, finish: async () => saved } : undefined
  }
})

/** Returns the plugins in a checkpoint or manifest, or undefined if its context has never had one. */
export function pluginsOfCheckpoint(checkpoint: FeatureCheckpoints): ContextPlugins | undefined {
  const saved = checkpoint[NAME] as SavedPlugins | undefined
  return saved && { revision: saved.revision, records: saved.records }
}
