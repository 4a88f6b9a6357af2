import { matchesVersion, type PluginHost } from '../../src/activation/index.js'
import type { PluginJson } from '../../src/api/index.js'
import type { Cluster } from '../../src/cluster/index.js'

type Entry = PluginJson & {
  readonly contextInfoList: PluginJson['contextInfoList'][number][]
  readonly nodes: string[]
}

/** Lists each version of the plugins that operators have added, with the nodes that have it and the contexts in which it may run. */
export function listPlugins(
  { view }: Pick<Cluster, 'view'>,
  host: Pick<PluginHost, 'contexts'>
): PluginJson[] {
  const reports = view.reports.plugins.all().sort((a, b) => a.node.localeCompare(b.node))
  const entries = new Map<string, Entry>()
  const entryOf = (
    name: string,
    version: string,
    pluginStatus: Entry['pluginStatus'],
    perContext: boolean
  ): Entry => {
    const key = `${name} ${version}`
    const entry = entries.get(key) ?? {
      name,
      version,
      filename: '',
      pluginStatus,
      contextInfoList: [],
      nodes: [],
      perContext
    }
    entries.set(key, entry)
    return entry
  }
  for (const { node, loaded } of reports)
    for (const { name, version, isPerContext } of loaded)
      entryOf(name, version, 'Active', isPerContext).nodes.push(node)
  const loaded = [...entries.values()]
  for (const { name: context, contextId, plugins } of [...host.contexts].sort((a, b) =>
    a.name.localeCompare(b.name)
  )) {
    for (const { name, version, isActive, intercepts } of plugins.records) {
      const failures = reports.flatMap(({ node }) =>
        (view.reports.plugins.contextOn(node, contextId)?.failing ?? [])
          .filter(({ plugin }) => plugin === name)
          .map(({ reason }) => ({ node, reason }))
      )
      const matching = loaded.filter(entry => entry.name === name && matchesVersion(entry.version, version))
      for (const entry of matching.length > 0 ? matching : [entryOf(name, version, 'Not Found', true)])
        entry.contextInfoList.push({ context, active: isActive, versionRange: version, intercepts, failures })
    }
  }
  return [...entries].sort(([a], [b]) => a.localeCompare(b)).map(([, entry]) => entry)
}
