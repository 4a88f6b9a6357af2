import type { NodeInfo } from '../../../src/cluster/index.js'
import { formatAddress } from '../../../src/kernel/index.js'
import type { ClusterView } from './cluster-view.js'
import { type Html, html } from './html.js'

/** The nodes with their addresses, and the number of contexts that each of them leads. */
export function nodeTable(view: ClusterView): Html {
  return html`<table>
<thead><tr><th scope="col">Node</th><th scope="col">State</th><th scope="col">Leads</th><th scope="col">For applications</th><th scope="col">For other nodes</th><th scope="col">HTTP</th></tr></thead>
<tbody>${view.nodes.map(node => row(node, view))}</tbody>
</table>`
}

function row(node: NodeInfo, { node: self, contexts }: ClusterView): Html {
  const { name, connected, hostName, grpcPort, internalHostName, grpcInternalPort, httpPort, tags } = node
  const leads = contexts.filter(({ leader }) => leader === name).length
  const note = [
    ...(name === self ? ['shows this page'] : []),
    ...Object.entries(tags).map(([key, value]) => `${key}=${value}`)
  ].join(', ')
  return html`<tr><th scope="row">${name}${note !== '' && html`<small>${note}</small>`}</th>
<td data-label="State">${connected ? html`<span class="good">Connected</span>` : html`<strong class="bad">Not connected</strong>`}</td>
<td data-label="Leads">${leads} of ${contexts.length}</td>
<td data-label="For applications">${formatAddress(hostName, grpcPort)}</td>
<td class="minor">${formatAddress(internalHostName, grpcInternalPort)}</td>
<td class="minor">${httpPort}</td></tr>
`
}
