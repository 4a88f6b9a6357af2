import { MASK } from '../../src/access/index.js'
import {
  matchesVersion,
  type PluginAdministration,
  type PluginHost,
  type PluginTarget,
  perContextOf
} from '../../src/activation/index.js'
import {
  AllContexts,
  CHANGE_ERRORS,
  ConfigurePluginBody,
  ContextName,
  ForcePluginChange,
  PluginChangeResult,
  PluginJson,
  PluginName,
  PluginPropertyGroup,
  PluginVersion,
  Type
} from '../../src/api/index.js'
import type { Cluster } from '../../src/cluster/index.js'
import type { ContextPlugin } from '../../src/kernel/index.js'
import {
  BadRequest,
  type CallRights,
  defineRoute,
  type HttpRoute,
  quoteFilter,
  ServerError
} from '../../src/wire/index.js'

export interface PluginRouteDeps {
  readonly administration: PluginAdministration
  readonly plugins: readonly ContextPlugin[]
  readonly cluster: Pick<Cluster, 'view'>
  readonly host: Pick<PluginHost, 'contexts'>
  /** axoniq.axonserver.plugins-enabled */
  readonly isEnabled: boolean
}

const COMMON = { group: 'Plugins', anyContext: true } as const
const CHANGE = {
  ...COMMON,
  audit: true,
  responses: { 200: { description: 'The change is in force', schema: PluginChangeResult } },
  errors: ['AXONIQ-1302', 'AXONIQ-2107', 'AXONIQ-2700', 'AXONIQ-2701', 'AXONIQ-9301', ...CHANGE_ERRORS]
} as const
const PLUGIN = { name: PluginName, version: Type.Optional(PluginVersion) }
const TARGET = {
  ...PLUGIN,
  targetContext: Type.Optional(
    Type.String({
      ...ContextName,
      description: 'Defaults to the context for which the plugin is registered, or else to `default`'
    })
  ),
  all: AllContexts,
  force: ForcePluginChange
}
const REMOVAL = Type.Object({
  ...TARGET,
  forget: Type.Optional(
    Type.Boolean({
      description: 'Do not keep listing a plugin that has state, and do not warn of its absence'
    })
  )
})
const JSON_TYPES = { int: 'LONG', float: 'DOUBLE', boolean: 'BOOLEAN' } as const
/** Clients of Axon Server send this back for a password that has not changed. */
const UNCHANGED = '!DUMMY_PASSWORD!'

type Entry = PluginJson & {
  readonly contextInfoList: PluginJson['contextInfoList'][number][]
  readonly nodes: string[]
}

/** Returns the routes under `/v1/plugins`. */
export function pluginRoutes({
  administration,
  plugins,
  cluster,
  host,
  isEnabled
}: PluginRouteDeps): HttpRoute[] {
  const respond = async (change: Promise<PluginChangeResult>) => ({ json: await change })
  const routes = [
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/v1/plugins',
      operation: 'LIST_PLUGINS',
      summary: 'List the added plugins, with their nodes and contexts',
      responses: { 200: { description: 'One entry for each version', schema: Type.Array(PluginJson) } },
      errors: ['AXONIQ-9301'],
      handle: ({ rights }) => ({ json: listPlugins(cluster, host, rights) })
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/v1/plugins',
      operation: 'ADD_PLUGIN',
      audit: true,
      summary: 'Not supported: plugins are installed on each node',
      responses: { 405: { description: 'Always' } },
      handle() {
        throw new BadRequest(
          'Plugins cannot be uploaded. Install the plugin on each node, and list it in myelin.plugins; see docs/how-to/install-a-plugin.md',
          405
        )
      }
    }),
    defineRoute({
      ...CHANGE,
      method: 'DELETE',
      path: '/v1/plugins',
      operation: 'DELETE_PLUGIN',
      summary: 'Unregister a plugin from its contexts',
      details: 'The plugin stays installed.',
      query: REMOVAL,
      handle: ({ query }) => respond(administration.unregister(targetOf(query), query))
    }),
    defineRoute({
      ...CHANGE,
      method: 'DELETE',
      path: '/v1/plugins/context',
      operation: 'UNREGISTER_PLUGIN',
      summary: 'Unregister a plugin from a context, and drop its configuration',
      query: REMOVAL,
      handle: ({ query }) => respond(administration.unregister(targetOf(query), query))
    }),
    defineRoute({
      ...CHANGE,
      method: 'POST',
      path: '/v1/plugins/status',
      operation: 'ACTIVATE_PLUGIN',
      summary: 'Activate or pause a plugin in a context',
      query: Type.Object({
        ...TARGET,
        active: Type.Boolean({ description: 'False pauses the plugin', examples: [true] })
      }),
      handle: ({ query }) => respond(administration[query.active ? 'activate' : 'pause'](targetOf(query)))
    }),
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/v1/plugins/configuration',
      operation: 'GET_PLUGIN_CONFIGURATION',
      summary: "Get a plugin's properties, with their values in a context",
      query: Type.Object({ ...PLUGIN, targetContext: Type.Optional(ContextName) }),
      responses: {
        200: { description: 'The properties, in one group', schema: Type.Array(PluginPropertyGroup) }
      },
      errors: ['AXONIQ-1302', 'AXONIQ-2700', 'AXONIQ-9301'],
      handle: ({ query: { name, targetContext } }) => ({
        json: [
          describeProperties(name, plugins, administration.recordOf(name, targetContext || 'default')?.config)
        ]
      })
    }),
    defineRoute({
      ...CHANGE,
      method: 'POST',
      path: '/v1/plugins/configuration',
      operation: 'CONFIGURE_PLUGIN',
      audit: ({ body }) => ({
        ...targetOf({ ...body, targetContext: body.context }),
        properties: withoutSecrets(body, plugins)
      }),
      summary: "Change a plugin's configuration for a context",
      details:
        'Properties that are not given keep their values. The change takes effect at once if the plugin is active.',
      body: ConfigurePluginBody,
      handle: ({ body }) =>
        respond(administration.configure(targetOf({ ...body, targetContext: body.context }), valuesOf(body)))
    })
  ]
  return isEnabled ? routes : routes.map(route => ({ ...route, handle: refuse }))
}

function refuse(): never {
  throw new ServerError('AXONIQ-9301', 'Plugins disabled')
}

/** Scripts often pass an empty string for an unused parameter. */
function targetOf(query: PluginTarget & { targetContext?: string | undefined }): PluginTarget {
  const { name, version, targetContext, all, force } = query
  return { name, version: version || undefined, context: targetContext || undefined, all, force }
}

function valuesOf({ name, properties }: ConfigurePluginBody): Record<string, string | null> {
  const invalid = (problem: string) =>
    new ServerError('AXONIQ-2701', `The configuration of plugin ${name} is invalid: ${problem}`)
  const otherGroup = Object.keys(properties).find(group => group !== name)
  if (otherGroup !== undefined) throw invalid(`its only group of properties is ${name}, not ${otherGroup}`)
  const given = Object.entries(Object.values(properties)[0] ?? {}).filter(([, value]) => value !== UNCHANGED)
  return Object.fromEntries(
    given.map(([key, value]) => {
      const items = [value ?? ''].flat()
      if (items.some(item => typeof item === 'object'))
        throw invalid(`${key} must be a string, a number, a boolean or a list of them`)
      if (Array.isArray(value) && items.some(item => String(item).includes(',')))
        throw invalid(`an item of ${key} contains a comma`)
      return [key, items.join(',') || null]
    })
  )
}

/** Masks all but the properties that the plugin is known to declare as not sensitive. A request may hold a secret by mistake. */
function withoutSecrets(body: ConfigurePluginBody, plugins: readonly ContextPlugin[]) {
  const plugin = plugins.find(({ manifest }) => manifest.name === body.name)
  const declared = (plugin && perContextOf(plugin).config) ?? []
  const isPublic = (key: string) => declared.some(({ name, sensitive }) => name === key && !sensitive)
  return Object.fromEntries(
    Object.entries(valuesOf(body)).map(([key, value]) => [key, isPublic(key) ? value : MASK])
  )
}

function describeProperties(
  name: string,
  plugins: readonly ContextPlugin[],
  values: Readonly<Record<string, string>> = {}
): PluginPropertyGroup {
  const plugin = plugins.find(({ manifest }) => manifest.name === name)
  if (plugin === undefined)
    throw new ServerError(
      'AXONIQ-2700',
      `This node has no plugin ${name} that can be activated per context. See "myelin plugins"`
    )
  const properties = (perContextOf(plugin).config ?? []).map(property => {
    const defaultValue = property.sensitive ? null : (property.default?.toString() ?? null)
    return {
      id: property.name,
      name: property.name,
      cardinality: property.type === 'list' ? ('MULTI' as const) : ('SINGLE' as const),
      type: property.sensitive
        ? ('PASSWORD' as const)
        : (JSON_TYPES[property.type as keyof typeof JSON_TYPES] ?? ('STRING' as const)),
      defaultValue,
      value: Object.hasOwn(values, property.name) ? values[property.name]! : defaultValue,
      required: property.required === true,
      optionLabels: [],
      optionValues: [],
      description: property.doc
    }
  })
  return { id: name, name, properties }
}

/** Lists each version of the plugins that operators have added, with the nodes that have it and the contexts in which it may run. */
function listPlugins(
  { view }: Pick<Cluster, 'view'>,
  host: Pick<PluginHost, 'contexts'>,
  rights: CallRights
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
          .map(({ reason, quote }) => ({
            node,
            reason: quote ? `${reason}: ${quoteFilter(rights, context)(quote)}` : reason
          }))
      )
      const matching = loaded.filter(entry => entry.name === name && matchesVersion(entry.version, version))
      for (const entry of matching.length > 0 ? matching : [entryOf(name, version, 'Not Found', true)])
        entry.contextInfoList.push({ context, active: isActive, versionRange: version, intercepts, failures })
    }
  }
  return [...entries].sort(([a], [b]) => a.localeCompare(b)).map(([, entry]) => entry)
}
