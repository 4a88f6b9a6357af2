import validRange from 'semver/ranges/valid.js'
import type { PluginChangeResult } from '../api/index.js'
import type { Cluster, ContextRecord } from '../cluster/index.js'
import { type ContextPlugins, type PluginRecord, pluginFeature } from '../eventstore/index.js'
import { formatList, reasonOf } from '../kernel/index.js'
import { defineRpc, type NodeService } from '../peers/index.js'
import { checkScope, ServerError, unknownOutcomeError } from '../wire/index.js'
import { Activation, type ActivationDeps, findPlugin, matchesVersion } from './activation.js'
import { checkConfiguration, perContextOf } from './configuration.js'
import { ContextCalls } from './context-calls.js'
import type { PluginHost } from './plugin-host.js'

export interface PluginAdministrationDeps extends ActivationDeps {
  readonly cluster: Cluster
  readonly host: PluginHost
}

/** Selects a plugin and its contexts. */
export interface PluginTarget {
  readonly name: string
  /** A version or a semver range. */
  readonly version?: string | undefined
  /** Defaults to the contexts for which the plugin is registered. If there are several, `all` must be set. */
  readonly context?: string | undefined
  readonly all?: boolean | undefined
  /** Permits a change that lowers the protection of a plugin with state in the context. */
  readonly force?: boolean | undefined
}

/** The new record of a plugin in one context, and what is protected less because of it, as a clause. */
interface Edited {
  readonly record: PluginRecord | undefined
  readonly loss?: string | undefined
}

/** `mayHaveState` is false only if the context's leader has said that the plugin has stored nothing. */
type Edit = (existing: PluginRecord | undefined, mayHaveState: boolean) => Edited

const TRY = defineRpc<{ context: string; record: PluginRecord }, { failure?: string | undefined }>(
  '/myelin.Plugins/Try'
)
const STORED = defineRpc<{ context: string; plugin: string }, ContextPlugins & { hasState: boolean }>(
  '/myelin.Plugins/Stored'
)
const UNINTERCEPTED =
  'events will be stored and served without it, so it will not encrypt, decrypt, mask or refuse any'
/** How long a change waits for the members of a context to run it, apart from the time that a plugin may take to start. */
const CONFIRMATION_MS = 5000

/**
 * Changes the plugins of contexts. Each method resolves once the change is in force, with a warning for each node that has not confirmed it
 * or cannot run the plugin. Errors: AXONIQ-2700 for an unknown plugin, and AXONIQ-2701 if it is misconfigured or cannot run, or if the
 * change needs `force`.
 */
export class PluginAdministration implements NodeService {
  readonly methods: NodeService['methods']
  readonly #calls: ContextCalls

  constructor(private readonly deps: PluginAdministrationDeps) {
    const { cluster, clock } = deps
    this.#calls = new ContextCalls(cluster, clock)
    this.methods = [
      this.#calls.serve(TRY, async ({ context, record }) => ({
        failure: await this.#tryLocally(context, record)
      })),
      this.#calls.serve(STORED, async ({ context, plugin }) => {
        const store = cluster.view.eventStore.get(context)
        await store.caughtUp()
        const api = store.feature(pluginFeature)
        const { revision, records } = api.plugins
        return { revision, records, hasState: await api.hasValues(plugin) }
      })
    ]
  }

  /** Sets some properties, and resets those that are null. Registers the plugin if necessary, but does not activate it. */
  async configure(
    target: PluginTarget,
    properties: Readonly<Record<string, string | null>>
  ): Promise<PluginChangeResult> {
    return this.#register(target, record => {
      const merged = Object.entries({ ...record.config, ...properties })
      return {
        ...record,
        config: Object.fromEntries(merged.filter((entry): entry is [string, string] => entry[1] !== null))
      }
    })
  }

  /** Requires a majority of each context's primaries to be able to run the plugin. */
  activate(target: PluginTarget): Promise<PluginChangeResult> {
    return this.#register(target, record => ({ ...record, isActive: true }))
  }

  /** Keeps the configuration. Like `unregister`, it needs no node that has the plugin. */
  async pause(target: PluginTarget): Promise<PluginChangeResult> {
    return this.#change(target, this.#registered(target), 'optional', existing => ({
      record: existing && { ...existing, isActive: false },
      loss: existing?.intercepts && existing.isActive ? UNINTERCEPTED : undefined
    }))
  }

  /**
   * Drops the configuration, but keeps the plugin's state. An interceptor with state is only paused, unless `forget` is set. The status warns
   * of that record, and its configuration keeps a later activation from protecting less unnoticed.
   */
  async unregister(target: PluginTarget, { forget = false } = {}): Promise<PluginChangeResult> {
    return this.#change(target, this.#registered(target), 'optional', (existing, mayHaveState) => {
      if (!existing?.intercepts) return { record: undefined }
      if (!mayHaveState || forget)
        return { record: undefined, loss: existing.isActive || mayHaveState ? UNINTERCEPTED : undefined }
      return {
        record: { ...existing, isActive: false },
        loss: `${UNINTERCEPTED}. It stays listed with its configuration until you unregister it with --force --forget`
      }
    })
  }

  /** Returns a plugin's record in a context. Throws AXONIQ-1302 if the context does not exist. */
  recordOf(name: string, context: string): PluginRecord | undefined {
    return this.deps.host.pluginsOf(this.#calls.find(context)).records.find(record => record.name === name)
  }

  async #register(
    target: PluginTarget,
    edit: (record: PluginRecord) => PluginRecord
  ): Promise<PluginChangeResult> {
    const { name, context } = target
    const registered = context === undefined ? this.#contextsWith(name) : [this.#calls.find(context)]
    const contexts = registered.length > 0 ? registered : [this.#calls.find('default')]
    return this.#change(target, contexts, 'required', existing => {
      const plugin = this.#loaded(name, target.version ?? existing?.version)
      const version = target.version ?? existing?.version ?? plugin.manifest.version
      const { intercept, weakens } = perContextOf(plugin)
      const record = edit({
        name,
        version,
        isActive: existing?.isActive ?? false,
        intercepts: intercept !== undefined,
        config: existing?.config ?? {}
      })
      checkConfiguration(plugin, record)
      if (existing?.intercepts && !record.intercepts) return { record, loss: UNINTERCEPTED }
      const settingsOf = ({ config }: PluginRecord) => plugin.configure(config).settings
      return { record, loss: existing && weakens?.(settingsOf(existing), settingsOf(record)) }
    })
  }

  #loaded(name: string, version = '*') {
    const { plugins, cluster } = this.deps
    const own = plugins.find(({ manifest }) => manifest.name === name)
    try {
      if (own !== undefined && version === '*') return own
      if (validRange(version) === null && version !== own?.manifest.version)
        throw new Error(`${version} is not a version or a semver range`)
      return findPlugin(plugins, { name, version })
    } catch (error) {
      throw new ServerError(
        'AXONIQ-2700',
        `Plugin ${name} cannot be configured or activated on ${cluster.view.node}: ${reasonOf(error)}. See "myelin plugins", and send the request to a node that has the plugin`
      )
    }
  }

  #registered({ name, version, context }: PluginTarget): ContextRecord[] {
    const contexts = context === undefined ? this.#contextsWith(name) : [this.#calls.find(context)]
    const matching = contexts.filter(one => {
      const record = this.recordOf(name, one.name)
      return record !== undefined && (version === undefined || matchesVersion(version, record.version))
    })
    if (matching.length > 0) return matching
    const plugin = version === undefined ? name : `${name} ${version}`
    throw new ServerError(
      'AXONIQ-2700',
      `Plugin ${plugin} is not registered for ${context === undefined ? 'any context' : `context ${context}`}. "myelin plugins" lists the plugins`
    )
  }

  /**
   * Checks the change for all contexts before it stores any. It starts from the plugins in each context's log, which the metadata lacks for a
   * while after a restore. `leader` says whether the change needs that.
   */
  async #change(
    { name, all, force }: PluginTarget,
    contexts: readonly ContextRecord[],
    leader: 'required' | 'optional',
    edit: Edit
  ): Promise<PluginChangeResult> {
    const { host, cluster, clock } = this.deps
    const names = contexts.map(context => context.name)
    checkScope(names, all)
    const losses: string[] = []
    const changes: { context: ContextRecord; plugins: ContextPlugins; isActive: boolean }[] = []
    for (const context of contexts) {
      const hasState = await this.#askLeader(name, context, leader)
      const { revision, records } = host.pluginsOf(context)
      const existing = records.find(record => record.name === name)
      const { record: changed, loss } = edit(existing, hasState !== false)
      if (loss !== undefined && hasState !== false && !force)
        throw unforcedError(name, context, loss, hasState)
      if (loss !== undefined)
        losses.push(`Plugin ${name} now protects less in context ${context.name}: ${loss}.`)
      if (changed?.isActive) await this.#requireMajority(context, changed)
      const edited =
        existing === undefined
          ? [...records, changed]
          : records.map(one => (one === existing ? changed : one))
      const plugins = {
        revision: Math.max(revision + 1, clock.now()),
        records: edited.flatMap(record => record ?? [])
      }
      changes.push({ context, plugins, isActive: changed?.isActive === true })
    }
    for (const [i, { context, plugins }] of changes.entries()) {
      const { name: contextName, contextId } = context
      const follows = context.plugins?.revision ?? 0
      try {
        await cluster.changes.send({ kind: 'setPlugins', name: contextName, contextId, follows, plugins })
      } catch (error) {
        throw i === 0 ? error : unknownOutcomeError('only some of the contexts were changed', error)
      }
    }
    const warnings = await Promise.all(
      changes.map(change => this.#confirm(name, change.context, change.plugins.revision, change.isActive))
    )
    return { contexts: names, warnings: [...losses, ...warnings.flat()] }
  }

  /** Learns the plugins in a context's log. Returns whether `plugin` has state there, or undefined if the leader did not say. */
  async #askLeader(plugin: string, context: ContextRecord, leader: 'required' | 'optional') {
    try {
      const { hasState, ...plugins } = await this.#calls.callLeader(STORED, { context: context.name, plugin })
      this.deps.host.learn(context, plugins)
      return hasState
    } catch (error) {
      if (leader === 'optional') return undefined
      throw new ServerError(
        'AXONIQ-2701',
        `Nothing was changed, because the leader of context ${context.name} must report its plugins first: ${reasonOf(error)}. See "myelin status"`
      )
    }
  }

  async #requireMajority(context: ContextRecord, record: PluginRecord): Promise<void> {
    const { metadata } = this.deps.cluster.view
    const primaries = metadata()
      .membersOf(context)
      .filter(({ role }) => role === 'PRIMARY')
      .map(member => member.node)
    const request = { context: context.name, record }
    const failures = await Promise.all(
      primaries.map(async other => {
        const failure = await this.#calls
          .call(other, TRY, request, this.deps.timeoutMs + CONFIRMATION_MS)
          .then(response => response.failure, reasonOf)
        return failure === undefined ? [] : `On ${other}: ${failure}.`
      })
    )
    if (2 * failures.flat().length < primaries.length) return
    throw new ServerError(
      'AXONIQ-2701',
      `Nothing was changed, because a majority of the primaries of context ${context.name} must be able to run the plugin ${record.name}. ${failures.flat().join(' ')}`
    )
  }

  /** Returns why this node could not run the plugin, or undefined if it could. */
  async #tryLocally(context: string, record: PluginRecord): Promise<string | undefined> {
    const trial = new Activation(record, context, this.deps)
    await trial.start()
    trial.close()
    if (trial.failure !== undefined) return trial.failure
    try {
      await this.deps.cluster.view.eventStore.get(context).feature(pluginFeature).requireSupport()
      return undefined
    } catch (error) {
      return reasonOf(error)
    }
  }

  /** An activation protects the context's writes only once it is in the context's log, so that is required. The rest yields warnings. */
  async #confirm(
    plugin: string,
    context: ContextRecord,
    revision: number,
    isActive: boolean
  ): Promise<string[]> {
    const { cluster, clock, timeoutMs } = this.deps
    const { node, metadata, reports, connected } = cluster.view
    const members = metadata()
      .membersOf(context)
      .map(member => member.node)
    const reportOf = (member: string) => reports.plugins.contextOn(member, context.contextId)
    const isStored = () => members.some(member => (reportOf(member)?.stored ?? 0) >= revision)
    const unconfirmed = () => members.filter(member => (reportOf(member)?.running ?? 0) < revision)
    const isWaiting = () =>
      !isStored() || unconfirmed().some(member => member === node || connected().includes(member))
    const deadlineMs = clock.monotonicMs() + timeoutMs + CONFIRMATION_MS
    while (isWaiting() && clock.monotonicMs() < deadlineMs)
      await reports.waitForChange(deadlineMs - clock.monotonicMs())
    if (isActive && !isStored())
      throw new ServerError(
        'AXONIQ-10003',
        `The change to plugin ${plugin} is recorded, but not yet in force in context ${context.name}. It takes effect once the context has a leader; see "myelin status"`
      )
    const late = unconfirmed()
    return [
      ...(late.length > 0
        ? [
            `${formatList(late)} did not confirm the change in context ${context.name}, and will apply it when reconnected.`
          ]
        : []),
      ...members.flatMap(member =>
        (reportOf(member)?.failing ?? [])
          .filter(failing => failing.plugin === plugin)
          .map(
            ({ reason }) =>
              `Plugin ${plugin} is not working in context ${context.name} on ${member}: ${reason}.`
          )
      )
    ]
  }

  #contextsWith(name: string): ContextRecord[] {
    return this.deps.cluster.admin.metadata.contexts.filter(
      context => this.recordOf(name, context.name) !== undefined
    )
  }
}

function unforcedError(plugin: string, context: ContextRecord, loss: string, hasState: true | undefined) {
  const why = hasState
    ? `plugin ${plugin} has state, such as keys, in context ${context.name}`
    : `no leader of context ${context.name} has confirmed that plugin ${plugin} has no state there, such as keys`
  return new ServerError(
    'AXONIQ-2701',
    `Nothing was changed, because ${why}. After this change, ${loss}. To accept that, add --force (force=true over HTTP)`
  )
}
