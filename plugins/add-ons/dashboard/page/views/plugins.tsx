import type { PluginJson } from '../../../../../src/api/index.js'
import type { State } from '../../state.js'
import { DemoHint, ErrorMessage, Heading, Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { usePolledJson } from '../server.js'
import { AddToContext, type Registration, RegistrationActions } from './plugin-forms.js'

/** Shows the plugins that operators have added, and their state in each context. */
export function Plugins({ state }: { state: State }) {
  const { value: plugins, error } = usePolledJson<PluginJson[]>('v1/plugins')
  return (
    <>
      <Heading title="Plugins" note="The plugins that were added to the built-in ones." />
      <ErrorMessage message={error} />
      {plugins === undefined && error === undefined && <p role="status">Loading…</p>}
      {plugins?.length === 0 && <HowToInstall />}
      {plugins !== undefined && plugins.length > 0 && <PluginTable state={state} plugins={plugins} />}
      {plugins?.some(({ perContext }) => perContext) && <RegistrationTable state={state} plugins={plugins} />}
    </>
  )
}

function HowToInstall() {
  return (
    <div class="panel padded">
      <h2>No plugins have been added</h2>
      <p>
        A plugin runs inside the server, so it cannot be uploaded. Install it on each node, list it in{' '}
        <code>axonserver.properties</code>, and restart the nodes one at a time:
      </p>
      <pre class="command">myelin.plugins=+webhook,+./plugins/mine</pre>
      <p>
        <DemoHint>
          Plugins that ship with Myelin, such as <code>webhook</code>, only need to be listed. See{' '}
          <code>docs/how-to/install-a-plugin.md</code>.
        </DemoHint>
      </p>
    </div>
  )
}

interface Props {
  readonly state: State
  readonly plugins: readonly PluginJson[]
}

function PluginTable({ state, plugins }: Props) {
  const versionsOf = (plugin: PluginJson) => plugins.filter(({ name }) => name === plugin.name)
  /** A node that is not connected reports no plugins, so it is not known to lack any. */
  const lacking = (plugin: PluginJson) =>
    state.nodes.filter(
      ({ name, connected }) => connected && !versionsOf(plugin).some(({ nodes }) => nodes.includes(name))
    )
  const unregistered = (plugin: PluginJson) => {
    const taken = versionsOf(plugin).flatMap(({ contextInfoList }) => contextInfoList.map(row => row.context))
    return state.contexts.map(({ name }) => name).filter(name => name !== '_admin' && !taken.includes(name))
  }
  const isAddable = (plugin: PluginJson) =>
    state.mayAdminister &&
    plugin.perContext &&
    plugin.nodes.includes(state.node) &&
    unregistered(plugin).length > 0
  return (
    <Table
      title="Installed"
      rows={plugins}
      textOf={row => `${row.name} ${row.version}`}
      columns={[
        { title: 'Plugin', cell: row => row.name },
        { title: 'Version', cell: row => row.version },
        { title: 'Scope', cell: row => (row.perContext ? 'Per context' : 'Node-wide') },
        {
          title: 'Nodes',
          cell: row => (
            <>
              {row.nodes.length === 0 && <Status is="broken">No connected node has this version</Status>}
              {row.nodes.map(node => (
                <span key={node} class="chip">
                  {node}
                </span>
              ))}
              {row.nodes.length > 0 &&
                lacking(row).map(({ name }) => (
                  <span key={name} class="chip broken">
                    Missing on {name}
                  </span>
                ))}
            </>
          )
        },
        plugins.some(isAddable) && {
          title: 'Actions',
          kind: 'actions',
          cell: row => isAddable(row) && <AddToContext plugin={row.name} contexts={unregistered(row)} />
        }
      ]}
    />
  )
}

function RegistrationTable({ state, plugins }: Props) {
  const rows = registrationsOf(plugins, state.node)
  return (
    <Table
      title="Contexts"
      rows={rows}
      textOf={row => `${row.plugin} ${row.context}`}
      empty="No plugin has been added to a context."
      columns={[
        {
          title: 'Plugin',
          cell: row => (
            <>
              {row.plugin}
              <small>{row.versionRange}</small>
            </>
          )
        },
        { title: 'Context', cell: row => row.context },
        { title: 'State', cell: statusOf },
        rows.some(({ failures }) => failures.length > 0) && {
          title: 'Failures',
          cell: row =>
            row.failures.map(({ node, reason }) => (
              <p key={node}>
                <b>{node}:</b> {reason}
              </p>
            ))
        },
        state.mayAdminister && {
          title: 'Actions',
          kind: 'actions',
          cell: row => <RegistrationActions registration={row} node={state.node} />
        }
      ]}
    />
  )
}

/** Returns one row for each plugin and context. The server lists a context under every version in its range. */
function registrationsOf(plugins: readonly PluginJson[], node: string): Registration[] {
  const rows = new Map<string, Registration>()
  for (const { name: plugin, contextInfoList } of plugins) {
    const local = plugins.find(({ name, nodes }) => name === plugin && nodes.includes(node))
    for (const info of contextInfoList)
      rows.set(`${plugin} ${info.context}`, {
        ...info,
        plugin,
        isInstalled: local?.perContext === true,
        isInRange: local?.contextInfoList.some(({ context }) => context === info.context) === true
      })
  }
  return [...rows].sort(([one], [other]) => one.localeCompare(other)).map(([, row]) => row)
}

function statusOf({ active, failures, intercepts }: Registration) {
  return (
    <>
      {!active && <span class="muted">Inactive</span>}
      {active && failures.length === 0 && <Status is="works">Active</Status>}
      {active && failures.length > 0 && <Status is="degraded">Active, with failures</Status>}
      {intercepts && <small>Has interceptors</small>}
    </>
  )
}
