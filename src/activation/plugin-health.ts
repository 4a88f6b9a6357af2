import type { Cluster } from '../cluster/index.js'
import { pluginFeature, REFUSAL_RETRY_MS, scheduleFeature } from '../eventstore/index.js'
import { type Clock, formatList, type HealthCheck, healthOf, type Problem } from '../kernel/index.js'

/** How long the status reports that a scheduled event was refused: until after its next attempt. */
const REFUSAL_SHOWN_MS = REFUSAL_RETRY_MS + 60_000

/** Creates the `plugins` component of /actuator/health. `nodeLocal` names the plugins that may differ between nodes. */
export function pluginHealth(
  cluster: Pick<Cluster, 'view'>,
  nodeLocal: readonly string[],
  clock: Clock
): HealthCheck {
  return {
    name: 'plugins',
    check: async () =>
      healthOf([
        ...unavailablePlugins(cluster),
        ...(await inactivePlugins(cluster)),
        ...refusedSchedules(cluster, clock.now()),
        ...differingPlugins(cluster, nodeLocal)
      ])
  }
}

/** A backup node needs no plugin until it serves clients, and a messaging node only those with interceptors. */
function* unavailablePlugins({ view }: Pick<Cluster, 'view'>): Iterable<Problem> {
  const { node, metadata, reports, connected } = view
  for (const { contextId, failing } of reports.plugins.on(node)?.contexts ?? []) {
    const record = metadata().findById(contextId)
    if (record === undefined) continue
    const { name: context } = record
    const members = metadata().membersOf(record)
    const role = roleOf(view, node, contextId)
    const isAble = (name: string) =>
      (name === node || connected().includes(name)) && !reports.plugins.lacks(name, contextId)
    // A leader whose demotion is pending keeps serving until it has a successor.
    const leader = reports.leaderOf(record.group)
    const isOffline = !members.some(
      one => (one.role === 'PRIMARY' || one.node === leader) && isAble(one.node)
    )
    for (const { plugin, reason, quote, isBlocking } of failing) {
      if (role !== 'PRIMARY' && !(role === 'MESSAGING_ONLY' && isBlocking)) continue
      const blocked = isOffline
        ? 'No connected primary can run it, so the context is unavailable'
        : 'The node does not serve the context'
      yield {
        kind: 'pluginUnavailable',
        severity: isBlocking && isOffline ? 'broken' : 'degraded',
        context,
        title: `The plugin ${plugin} is not working in context ${context}`,
        meaning: `${isBlocking ? blocked : 'Its work is not done while this node leads the context'}. Cause: ${reason}`,
        quote,
        remedy: 'Install the plugin and its secrets on this node, or fix the cause',
        command: ['plugins']
      }
    }
  }
}

/** Stored events may depend on the state of an interceptor. Finding that out takes a replica, but not the plugin. */
async function inactivePlugins({ view }: Pick<Cluster, 'view'>): Promise<Problem[]> {
  const problems: Problem[] = []
  for (const record of view.metadata().contexts) {
    for (const { name: plugin, intercepts, isActive } of record.plugins?.records ?? []) {
      if (isActive || !intercepts) continue
      // The replica may be closing.
      const hasState = view.eventStore.find(record)?.feature(pluginFeature).hasValues(plugin)
      if (!(await hasState?.catch(() => false))) continue
      problems.push({
        kind: 'pluginInactive',
        severity: 'degraded',
        context: record.name,
        isClusterWide: true,
        title: `The plugin ${plugin} is not active in context ${record.name}`,
        meaning:
          'It has state there, such as keys, but events are stored and served without it. What it would encrypt or mask is stored in clear, and readers get what it would decrypt',
        remedy: 'Configure it if necessary, and run activate-plugin. To list the plugins',
        command: ['plugins']
      })
    }
  }
  return problems
}

/** The client that scheduled the event cannot be told any longer. */
function* refusedSchedules({ view }: Pick<Cluster, 'view'>, nowMs: number): Iterable<Problem> {
  for (const record of view.metadata().contexts) {
    const refusal = record.plugins && view.eventStore.find(record)?.feature(scheduleFeature).lastRefusal
    if (refusal === undefined || nowMs - refusal.atMs > REFUSAL_SHOWN_MS) continue
    yield {
      kind: 'scheduleRefused',
      severity: 'degraded',
      context: record.name,
      title: `A plugin has refused a scheduled event of context ${record.name}`,
      meaning: `The event was scheduled before the plugin was activated or reconfigured, and is postponed until the plugin accepts it. Its schedule token is ${refusal.token}`,
      quote: refusal.quote,
      remedy:
        "See the node's log for other such events. Then correct the plugin's configuration, or cancel the schedule"
    }
  }
}

function* differingPlugins({ view }: Pick<Cluster, 'view'>, nodeLocal: readonly string[]): Iterable<Problem> {
  const reports = view.reports.plugins.all().sort((a, b) => (a.node < b.node ? -1 : 1))
  const nodeWide = reports.flatMap(({ loaded }) =>
    loaded.filter(({ isNodeWide }) => isNodeWide).map(({ name }) => name)
  )
  const blocking = reports
    .flatMap(({ node, contexts }) =>
      contexts.filter(({ contextId }) => roleOf(view, node, contextId) === 'PRIMARY')
    )
    .flatMap(({ failing }) => failing.filter(({ isBlocking }) => isBlocking).map(({ plugin }) => plugin))
  for (const plugin of [...new Set(nodeWide)].sort()) {
    const byVersion = Map.groupBy(
      reports,
      ({ loaded }) => loaded.find(({ name }) => name === plugin)?.version
    )
    // A node that needs the plugin reports that itself, with a better remedy.
    if (byVersion.size === 1 || nodeLocal.includes(plugin) || blocking.includes(plugin)) continue
    const states = [...byVersion].map(
      ([version, same]) =>
        `${version === undefined ? 'missing' : `version ${version}`} on ${formatList(same.map(({ node }) => node))}`
    )
    yield {
      kind: 'pluginsDiffer',
      severity: 'degraded',
      isClusterWide: true,
      title: `The plugin ${plugin} differs between nodes`,
      meaning: `${plugin}: ${states.join('; ')}. What it does therefore depends on the node that serves a call`,
      remedy:
        'Install the same version on all nodes. To accept the difference instead, list the plugin in myelin.node-local-plugins',
      command: ['plugins']
    }
  }
}

function roleOf({ metadata }: Cluster['view'], node: string, contextId: number) {
  const record = metadata().findById(contextId)
  const members = record === undefined ? [] : metadata().membersOf(record)
  return members.find(member => member.node === node)?.role
}
