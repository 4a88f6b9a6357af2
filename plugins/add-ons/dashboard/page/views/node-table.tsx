import type { NodeState, State } from '../../state.js'
import { DialogButton } from '../components/dialog.js'
import { Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatAddress, formatBytes, formatDuration, formatPairs, NO_VALUE, roleName } from '../format.js'
import { sum } from '../history.js'
import { sendMutation, url } from '../server.js'

export function NodeTable({ state, offersRemoval = false }: { state: State; offersRemoval?: boolean }) {
  const { contexts, connections } = state
  const noteOf = ({ name, role, tags }: NodeState) =>
    [name === state.node && 'this node', role && roleName(role), formatPairs(tags)].filter(Boolean).join(', ')
  const instancesOn = (name: string) => sum(connections, row => (row.node === name ? row.instances : 0))
  return (
    <Table
      title="Nodes"
      rows={state.nodes}
      textOf={node => `${node.name} ${node.hostName} ${formatPairs(node.tags)}`}
      columns={[
        {
          title: 'Node',
          cell: node => (
            <>
              {node.name}
              <small>{noteOf(node)}</small>
            </>
          )
        },
        { title: 'State', cell: stateOf },
        {
          title: 'Leads',
          kind: 'numeric',
          cell: ({ name }) =>
            `${contexts.filter(({ leader }) => leader === name).length} of ${contexts.length}`
        },
        { title: 'Instances', value: node => node.process && instancesOn(node.name) },
        { title: 'Memory', value: node => node.process?.memoryBytes, format: formatBytes },
        {
          title: 'Uptime',
          value: ({ process }) => process && state.nowMs - process.startedAtMs,
          format: formatDuration
        },
        { title: 'Client address', cell: addressesOf },
        { title: 'Version', cell: node => node.process?.version ?? NO_VALUE },
        { title: 'Last backup', cell: backupOf },
        offersRemoval && {
          title: 'Actions',
          kind: 'actions',
          cell: ({ name }) => <RemoveNode label="Remove" name={name} />
        }
      ]}
    />
  )
}

function addressesOf({ hostName, grpcPort, internalHostName, grpcInternalPort, httpPort }: NodeState) {
  return (
    <>
      {formatAddress(hostName, grpcPort)}
      <small>
        internal {formatAddress(internalHostName, grpcInternalPort)}, HTTP {httpPort || NO_VALUE}
      </small>
    </>
  )
}

/** Shows the age and the outcome of a node's last backup. */
export function backupOf({ process }: NodeState) {
  if (process?.backup === undefined) return NO_VALUE
  const { ageSeconds, hasFailed, isStale } = process.backup
  const age = ageSeconds === undefined ? 'None' : `${formatDuration(ageSeconds * 1000)} ago`
  if (hasFailed) return <Status is="degraded">{age}; the last attempt failed</Status>
  return isStale ? <Status is="degraded">{age}; stale</Status> : age
}

function stateOf({ connected, process }: NodeState) {
  if (!connected) return <Status is="broken">Not connected</Status>
  return process ? <Status is="works">Connected</Status> : <Status is="degraded">Not reporting</Status>
}

export function RemoveNode({ label, name }: { label: string; name: string }) {
  return (
    <DialogButton
      label={label}
      title={`Remove ${name} from the cluster`}
      submit="Remove node"
      confirm={name}
      run={() => sendMutation('DELETE', url`v1/cluster/${name}`)}
    >
      <p>The node will leave all of its contexts and lose its replicas of their events.</p>
    </DialogButton>
  )
}
