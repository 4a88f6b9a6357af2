import type { ComponentChildren } from 'preact'
import type { NodeReport, State } from '../../state.js'
import { Loaded } from '../components/loaded.js'
import { formatAddress, formatNames } from '../format.js'

interface ReportsProps {
  readonly state: State
  readonly children: (reports: readonly NodeReport[]) => ComponentChildren
}

/** Renders the reports of all nodes with the function that is its child, and names the nodes that have sent none. */
export function NodeReports({ state, children }: ReportsProps) {
  return (
    <Loaded<NodeReport[]> path="internal/dashboard/nodes">
      {reports => {
        const silent = state.nodes
          .map(({ name }) => name)
          .filter(name => !reports.some(({ node }) => node === name))
        return (
          <>
            {silent.length > 0 && (
              <p class="callout degraded">
                No report from {formatNames(silent)}. A node sends none if it is down or lacks the dashboard
                plugin.
              </p>
            )}
            {children(reports)}
          </>
        )
      }}
    </Loaded>
  )
}

/** Stands in for the actions of another node, because the REST API acts only on the node that receives a request. */
export function OpenNodeHint({ node, state }: { node: string; state: State }) {
  const found = state.nodes.find(({ name }) => name === node)
  return <small>Open the dashboard at {found ? formatAddress(found.hostName, found.httpPort) : node}</small>
}
