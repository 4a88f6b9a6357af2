import type { Cluster } from '../cluster/index.js'
import { formatList, groupBy, type HealthCheck, healthOf, type Problem } from '../kernel/index.js'

/** Creates the `plugins` component of /actuator/health. `nodeLocal` names the plugins that may differ between nodes. */
export function pluginHealth(cluster: Pick<Cluster, 'view'>, nodeLocal: readonly string[]): HealthCheck {
  return {
    name: 'plugins',
    check: () => healthOf([...unavailablePlugins(cluster), ...differingPlugins(cluster, nodeLocal)])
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
    for (const { plugin, reason, isBlocking } of failing) {
      if (role !== 'PRIMARY' && !(role === 'MESSAGING_ONLY' && isBlocking)) continue
      const blocked = isOffline
        ? 'No connected primary can run it, so the context is unavailable'
        : 'The node does not serve the context'
      yield {
        kind: 'pluginUnavailable',
        severity: isBlocking && isOffline ? 'broken' : 'degraded',
        context,
        title: `The plugin ${plugin} is not working in context ${context}`,
        meaning: `Cause: ${reason}. ${isBlocking ? blocked : 'Its work is not done while this node leads the context'}`,
        remedy: 'Install the plugin and its secrets on this node, fix the cause, or pause the plugin',
        command: ['plugins']
      }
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
    const byVersion = groupBy(reports, ({ loaded }) => loaded.find(({ name }) => name === plugin)?.version)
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
      remedy: 'Install the same version on all nodes, or list the plugin in myelin.node-local-plugins',
      command: ['plugins']
    }
  }
}

function roleOf({ metadata }: Cluster['view'], node: string, contextId: number) {
  const record = metadata().findById(contextId)
  const members = record === undefined ? [] : metadata().membersOf(record)
  return members.find(member => member.node === node)?.role
}
