import { readFile } from 'node:fs/promises'
import type { ConfigurePluginBody, PluginChangeResult, PluginJson } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import type { ParsedArguments } from '../../options.js'
import { HttpStatusError } from './admin-client.js'
import { ALL_OPTION, flagsOf, queryString } from './members.js'
import { fixedWidthTable } from './table.js'

const PATH = '/v1/plugins'
const TARGET_OPTIONS = [
  { flags: '-p, --plugin <name>', description: 'name of the plugin', isRequired: true },
  {
    flags: '-v, --version <range>',
    description: 'version or semver range (default: the registered one, or else the one on the node)'
  },
  {
    flags: '-c, --context <name>',
    description: 'name of the context (default: the one for which the plugin is registered, or else default)'
  },
  ALL_OPTION,
  {
    flags: '--force',
    description: 'lower the protection of a plugin that has state, such as keys, in the context'
  }
]
const REMOVAL_OPTIONS = [
  ...TARGET_OPTIONS,
  {
    flags: '--forget',
    description: 'with --force: do not keep listing the plugin, and do not warn in the status'
  }
]

/** The commands that manage plugins per context. */
export const pluginCommands: readonly AdminCommand[] = [
  {
    name: 'plugins',
    summary: 'list the added plugins, with their contexts and nodes',
    run: (_args, client) => client.list<PluginJson>(PATH, formatPlugins)
  },
  {
    name: 'configure-plugin',
    summary: "set a plugin's properties for a context",
    description:
      'Properties that you do not specify are left unchanged, and an empty value resets one. Set a sensitive property to secret:FILE. See docs/how-to/activate-a-plugin.md.',
    options: [
      ...TARGET_OPTIONS,
      {
        flags: '-prop, --property <key=value...>',
        description: 'the properties to set. The items of a list are separated by commas'
      },
      {
        flags: '-f, --file <path>',
        description: "a YAML file with the properties under the plugin's name, instead of -prop"
      }
    ],
    example:
      'configure-plugin -p webhook -c orders -prop url=https://shop.example/events signing-key=secret:shop',
    run: async (args, client, warn) => {
      const [name, version, context] = [args.required('plugin'), args.text('version'), args.text('context')]
      const file = args.text('file')
      const properties =
        file === undefined ? parseProperties(name, args.list('property')) : await readProperties(file)
      const body: ConfigurePluginBody = {
        name,
        ...(version && { version }),
        ...(context && { context }),
        all: args.has('all'),
        force: args.has('force'),
        properties
      }
      return report('configured', args, await client.change('POST', `${PATH}/configuration`, body), warn)
    }
  },
  {
    name: 'activate-plugin',
    summary: 'activate a plugin in a context',
    description:
      "A majority of the context's primaries must be able to run it. Once a plugin with interceptors is active, a node that cannot run it no longer serves the context.",
    options: TARGET_OPTIONS,
    example: 'activate-plugin -p webhook -c orders',
    run: async (args, client, warn) =>
      report(
        'activated',
        args,
        await client.change('POST', `${PATH}/status${queryOf(args)}&active=true`),
        warn
      )
  },
  {
    name: 'pause-plugin',
    summary: 'deactivate a plugin in a context, but keep its configuration',
    description:
      'This works even if no node can run the plugin. While it is paused, nothing is intercepted by it.',
    options: TARGET_OPTIONS,
    example: 'pause-plugin -p webhook -c orders',
    run: async (args, client, warn) =>
      report('paused', args, await client.change('POST', `${PATH}/status${queryOf(args)}&active=false`), warn)
  },
  {
    name: 'unregister-plugin',
    summary: 'deactivate a plugin in a context, and drop its configuration',
    description:
      "The plugin's state in the context, such as encryption keys, is kept. An interceptor that has state is only paused, unless you add --forget.",
    options: REMOVAL_OPTIONS,
    example: 'unregister-plugin -p webhook -c orders',
    run: async (args, client, warn) =>
      report('unregistered', args, await client.change('DELETE', `${PATH}/context${queryOf(args)}`), warn)
  },
  {
    name: 'delete-plugin',
    summary: 'the same as unregister-plugin',
    description: 'The plugin stays installed until you remove it from myelin.plugins on each node.',
    options: REMOVAL_OPTIONS,
    example: 'delete-plugin -p webhook --all',
    run: async (args, client, warn) =>
      report('unregistered', args, await client.change('DELETE', `${PATH}${queryOf(args)}`), warn)
  },
  {
    name: 'upload-plugin',
    summary: 'explain how to install a plugin, because Myelin accepts no uploads',
    options: [{ flags: '-f, --file <path>', description: 'ignored' }],
    run: async () => {
      throw new HttpStatusError(
        'Plugins cannot be uploaded, and Java bundles cannot run. Install the plugin on each node, and list it in myelin.plugins; see docs/how-to/install-a-plugin.md',
        405,
        PATH
      )
    }
  }
]

function queryOf(args: ParsedArguments): string {
  return queryString({
    name: args.required('plugin'),
    version: args.text('version'),
    targetContext: args.text('context'),
    ...flagsOf(args, 'all', 'force', 'forget')
  })
}

/** Prints the warnings of a change, and returns what was changed. */
function report(done: string, args: ParsedArguments, response: string, warn: (text: string) => void): string {
  const { contexts, warnings } = JSON.parse(response) as PluginChangeResult
  for (const warning of warnings) warn(warning)
  if (args.text('output') === 'json') return `${response}\n`
  return `Plugin ${args.required('plugin')} was ${done} in ${contexts.join(', ')}.\n`
}

/** Parses `[group:]key=value`. The items were split at commas, so one that does not start a property continues the previous value. */
function parseProperties(plugin: string, items: readonly string[]): ConfigurePluginBody['properties'] {
  const groups = new Map<string, Map<string, string>>()
  let extend: ((item: string) => void) | undefined
  for (const item of items) {
    const [, group = plugin, key, value = ''] = /^(?:([@\w./~-]+):)?([a-z][\w.-]*)=(.*)$/s.exec(item) ?? []
    if (key !== undefined) {
      const values = groups.get(group) ?? new Map<string, string>()
      groups.set(group, values.set(key, value))
      extend = more => values.set(key, `${values.get(key)},${more}`)
    } else if (extend !== undefined) extend(item)
    else throw new Error('A property must have the form key=value')
  }
  return Object.fromEntries([...groups].map(([group, values]) => [group, Object.fromEntries(values)]))
}

async function readProperties(file: string): Promise<ConfigurePluginBody['properties']> {
  const { default: yaml } = await import('yaml')
  return yaml.parse(await readFile(file, 'utf8')) ?? {}
}

function formatPlugins(plugins: readonly PluginJson[]): string {
  const rows = plugins.flatMap(({ name, version, contextInfoList, nodes, perContext }) => {
    const contexts = contextInfoList.map(({ context, active }) => [context, active ? 'Active' : 'Registered'])
    const [first = ['', perContext ? '' : 'Node-wide'], ...others] = contexts
    return [[name, version, ...first, nodes.join(',') || 'none'], ...others.map(other => ['', '', ...other])]
  })
  const notes = plugins.flatMap(({ name, version, contextInfoList }) =>
    contextInfoList.flatMap(({ context, versionRange, failures }) => [
      ...(versionRange === version ? [] : [`${name} may run in ${context} in the versions ${versionRange}`]),
      ...failures.map(({ node, reason }) => `${name} is not working in ${context} on ${node}: ${reason}`)
    ])
  )
  const table = fixedWidthTable(
    [30, 15, 20, 10, 0],
    [['Name', 'Version', 'Context', 'Status', 'Nodes'], ...rows]
  )
  const lines = [...new Set(notes)].map(line => [line])
  return lines.length === 0 ? table : `${table}\n${fixedWidthTable([0], lines)}`
}
