import type { Cluster, ContextPluginReport, ContextRecord, LoadedPluginReport } from '../cluster/index.js'
import { type ContextPlugins, NO_PLUGINS, pluginFeature, scheduleFeature } from '../eventstore/index.js'
import { type Timer, token } from '../kernel/index.js'
import { defineRpc, type NodeService } from '../peers/index.js'
import { unknownContextError } from '../wire/grpc/index.js'
import { ContextActivations, type ContextActivationsDeps } from './context-activations.js'
import { ContextCalls } from './context-calls.js'
import type { PluginActivation, PluginActivations } from './per-context.js'

export interface PluginHostDeps extends Omit<ContextActivationsDeps, 'node' | 'changed'> {
  readonly cluster: Cluster
  /** The plugins that this node tells the others about. */
  readonly loaded: readonly LoadedPluginReport[]
}

const CHANGED_SECRETS = defineRpc<{ context: string; plugin: string }, string[]>(
  '/myelin.Plugins/ChangedSecrets'
)
const POLL_MS = 1000

/**
 * Runs the plugins of every context on this node (ADR 42). A context's plugins are stored twice: in the cluster metadata, where operators
 * change them and which every node has, and in the context's own log, which orders them with its events. The leader copies the newer
 * revision over the older one, and every node runs the newest one that it knows.
 */
export class PluginHost implements PluginActivations, NodeService {
  readonly methods: NodeService['methods']
  readonly #calls: ContextCalls
  /** By name. Only the contexts that have ever had a plugin. */
  readonly #contexts = new Map<string, ContextActivations>()
  /** The contexts for which this node, as their leader, is waiting for a change. */
  readonly #busy = new Set<string>()
  /** The deleted contexts that had plugins, until their names are reused. */
  readonly #deleted = new Set<string>()
  #timer: Timer | undefined

  constructor(private readonly deps: PluginHostDeps) {
    this.#calls = new ContextCalls(deps.cluster, deps.clock)
    this.methods = [
      this.#calls.serve(CHANGED_SECRETS, ({ context, plugin }) => {
        const activation = this.#contexts.get(context)?.current.find(({ record }) => record.name === plugin)
        return activation?.changedSecrets() ?? []
      })
    ]
  }

  get contexts(): Iterable<ContextActivations> {
    return this.#contexts.values()
  }

  /** Must be called once the replicas are open, and before any client is served. */
  start(): void {
    const { cluster, clock } = this.deps
    cluster.onPluginsChanged(({ name, contextId }, plugins) => {
      const record = cluster.admin.metadata.find(name)
      if (record?.contextId === contextId) this.#adopt(record, plugins)
      // This runs within `apply`, which must not propose.
      clock.defer(() => this.#refresh())
    })
    this.#timer = clock.every(POLL_MS, () => this.#contexts.size > 0 && this.#refresh())
    for (const record of cluster.admin.metadata.contexts)
      this.#adopt(record, this.#stored(record) ?? NO_PLUGINS)
    cluster.onMetadataChange(() => this.#followMetadata())
    cluster.view.consensus.subscribe({
      leaderChanged: () => this.#contexts.size > 0 && clock.defer(() => this.#refresh())
    })
    this.#followMetadata()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    for (const context of this.#contexts.values()) context.close()
  }

  /** Adopts a revision that has been read from the context's log on another node. */
  learn(record: ContextRecord, plugins: ContextPlugins): void {
    if (this.deps.cluster.admin.metadata.find(record.name)?.contextId === record.contextId)
      this.#adopt(record, plugins)
  }

  /** Returns the newest revision of a context's plugins that this node knows. */
  pluginsOf({ name }: ContextRecord): ContextPlugins {
    return this.#contexts.get(name)?.plugins ?? NO_PLUGINS
  }

  of(plugin: string): PluginActivation[] {
    const { metadata, reports } = this.deps.cluster.view
    return [...this.#contexts.values()].flatMap(({ name: context, contextId, plugins }) => {
      const record = metadata().findById(contextId)
      if (record === undefined) return []
      const { isActive = false, config = {} } = plugins.records.find(one => one.name === plugin) ?? {}
      const describe = ({ node }: { node: string }) => {
        const report = reports.plugins.contextOn(node, contextId)
        if (!isActive) return { node, problem: 'the plugin is not active' }
        if (report === undefined || report.running < plugins.revision)
          return { node, problem: 'it is not connected, or is still starting the plugin' }
        const failure = report.failing.find(one => one.plugin === plugin && one.isBlocking)
        if (failure !== undefined) return { node, problem: failure.reason }
        return { node, note: report.notes?.find(one => one.plugin === plugin)?.note }
      }
      return { context, isActive, config, members: metadata().membersOf(record).map(describe) }
    })
  }

  changedSecrets(plugin: string, context: string, node: string): Promise<string[]> {
    return this.#calls.call(node, CHANGED_SECRETS, { context, plugin })
  }

  #followMetadata(): void {
    if (this.#timer === undefined) return
    const { metadata } = this.deps.cluster.admin
    for (const [name, context] of this.#contexts) {
      if (metadata.find(name)?.contextId === context.contextId) continue
      context.close()
      this.#contexts.delete(name)
      this.#deleted.add(name)
      this.deps.interception.end(name, () => unknownContextError(name))
    }
    for (const name of this.#deleted) {
      if (metadata.find(name) === undefined) continue
      this.#deleted.delete(name)
      this.deps.interception.open(name, '', [])
    }
    for (const record of metadata.contexts) this.#adopt(record, record.plugins ?? NO_PLUGINS)
    this.#refresh()
  }

  #adopt(record: ContextRecord, plugins: ContextPlugins): void {
    const { name, contextId } = record
    if (this.#timer === undefined || (plugins.revision === 0 && !this.#contexts.has(name))) return
    const { node, metadata, eventStore } = this.deps.cluster.view
    this.#deleted.delete(name)
    const context =
      this.#contexts.get(name) ??
      new ContextActivations(name, contextId, { ...this.deps, node, changed: () => this.#refresh() })
    this.#contexts.set(name, context)
    // A member that is leaving keeps serving until its replica has been removed.
    const isMember =
      eventStore.has(name) ||
      metadata()
        .membersOf(record)
        .some(member => member.node === node)
    context.update(plugins, isMember)
  }

  /** Reports the state of the activations to the other nodes, and does the leader's work. */
  #refresh(): void {
    if (this.#timer === undefined) return
    const { node, metadata, consensus, reports, eventStore } = this.deps.cluster.view
    const contexts = [...this.#contexts.values()].flatMap(context => {
      const record = metadata().findById(context.contextId)
      return record === undefined ? [] : [{ context, record }]
    })
    for (const { record } of contexts) this.#adopt(record, NO_PLUGINS)
    reports.plugins.set(node, {
      loaded: this.deps.loaded,
      contexts: contexts.map(({ context, record }) => this.#report(context, record))
    })
    for (const { context, record } of contexts) {
      const isLeader = consensus.leaderOf(record.group) === node
      // A replica that is still opening has no plugin state yet, and may turn out to be disarmed.
      const store = isLeader ? eventStore.find(record) : undefined
      const isArmed = store?.feature(scheduleFeature).isDisarmedCopy === false
      for (const activation of context.current)
        activation.setLeading(isArmed || (store !== undefined && activation.leadsWhileDisarmed))
      if (isLeader) void this.#lead(record)
    }
  }

  #report(
    { contextId, plugins, isStarting, current }: ContextActivations,
    record: ContextRecord
  ): ContextPluginReport {
    return {
      contextId,
      running: isStarting ? 0 : plugins.revision,
      stored: this.#stored(record)?.revision ?? 0,
      failing: current.flatMap(({ record: { name, intercepts }, failure, leadFailure, retryFailure }) => {
        if (failure !== undefined) return { plugin: name, reason: failure, quote: '', isBlocking: intercepts }
        const quote = leadFailure ?? retryFailure
        return quote === undefined
          ? []
          : { plugin: name, reason: 'its work keeps failing', quote, isBlocking: false }
      }),
      notes: current.flatMap(({ record: { name }, note }) =>
        note === undefined ? [] : { plugin: name, note }
      )
    }
  }

  #stored(record: ContextRecord): ContextPlugins | undefined {
    return this.deps.cluster.view.eventStore.find(record)?.feature(pluginFeature).plugins
  }

  async #lead(record: ContextRecord): Promise<void> {
    const { name } = record
    if (this.#busy.has(name)) return
    this.#busy.add(name)
    try {
      await this.#nextLeaderStep(record)
    } catch (error) {
      this.deps.log.debug(
        { context: name, error },
        "failed to replicate the context's plugins or to transfer its leadership; retrying"
      )
    } finally {
      this.#busy.delete(name)
    }
  }

  /** Even a leader that cannot run the plugins copies the revisions, so that a plugin can always be paused. */
  #nextLeaderStep(record: ContextRecord): Promise<unknown> | undefined {
    const { cluster } = this.deps
    const { node, eventStore, consensus, reports } = cluster.view
    const { name, contextId, group, plugins: desired = NO_PLUGINS } = record
    const api = eventStore.find(record)?.feature(pluginFeature)
    if (api === undefined) return undefined
    const { revision, records } = api.plugins
    if (desired.revision > revision) return api.setPlugins(desired)
    // The context came from a backup or a preserved store, or this node's metadata lags. In the latter case, the change is rejected.
    if (desired.revision < revision)
      return cluster.changes.send({
        kind: 'setPlugins',
        name,
        contextId,
        follows: desired.revision,
        plugins: { revision, records }
      })
    if (!reports.plugins.lacks(node, contextId)) return undefined
    const able = reports
      .primariesOf(group)
      .find(other => !other.isStuck && reports.plugins.runs(other.node, contextId, revision))
    return able && consensus.transferLeadership(group, able.node)
  }
}

export const PluginHostToken = token<PluginHost>('activation/PluginHost@1')
