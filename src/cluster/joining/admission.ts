import { formatAddress, reasonOf } from '../../kernel/index.js'
import type { RefusalLog } from '../../peers/index.js'
import { ServerError } from '../../wire/index.js'
import type { AdminChanges } from '../admin-changes.js'
import type { AdminGroup } from '../admin-group.js'
import { CLUSTER_PROTOCOL, type JoinAnswer, type JoinCall } from '../nodes/node-protocol.js'

export interface AdmissionOptions {
  readonly admin: AdminGroup
  readonly changes: AdminChanges
  readonly now: () => number
  readonly refusals: Pick<RefusalLog, 'refused'>
}

/** Admits a node that wants to join. Any node of the cluster can do it. */
export class Admission {
  constructor(private readonly options: AdmissionOptions) {}

  async admit(call: JoinCall): Promise<JoinAnswer> {
    try {
      return await admit(call, this.options)
    } catch (error) {
      const { name, internalHost, internalPort } = call.node
      const place = formatAddress(internalHost, internalPort)
      const code = error instanceof ServerError ? error.code : ''
      this.options.refusals.refused(`${name} ${place} ${code}`, {
        node: name,
        place,
        reason: reasonOf(error)
      })
      throw error
    }
  }
}

async function admit(
  { protocol, node, contexts, cluster: itsCluster }: JoinCall,
  { admin, changes, now }: AdmissionOptions
): Promise<JoinAnswer> {
  const { cluster, initialised } = admin.catalogue
  if (!initialised || cluster === undefined)
    throw new ServerError(
      'AXONIQ-2502',
      'That node is in no cluster itself. Initialise it first (myelin init-cluster), or name another one'
    )
  if (protocol !== CLUSTER_PROTOCOL)
    throw new ServerError(
      'AXONIQ-2502',
      `The node speaks version ${protocol} of the protocol between nodes, and this cluster ${CLUSTER_PROTOCOL}: install the same version on all`
    )
  if (itsCluster !== undefined && itsCluster !== cluster)
    throw new ServerError(
      'AXONIQ-2306',
      `${node.name} belongs to another cluster, and event stores are never merged. Start it with empty directories to let it join this one`
    )
  // This node must have applied the registration: an older record has an id that was removed, or whose votes the node has lost.
  if (
    itsCluster === undefined &&
    !(await changes.sendUntilApplied({ kind: 'registerNode', node, contexts, atMs: now() }))
  )
    throw new ServerError(
      'AXONIQ-2307',
      `${node.name} is admitted, and this node does not know its new id yet: repeat this in a moment`
    )
  const { nodes } = admin.catalogue
  const record = nodes.find(({ name, leaving }) => name === node.name && leaving === undefined)
  if (record === undefined)
    throw new ServerError(
      'AXONIQ-2307',
      `${node.name} has been removed from this cluster, and is still leaving it: repeat this in a moment`
    )
  const others = nodes.filter(other => other !== record)
  return {
    cluster,
    member: record.member,
    nodes: Object.fromEntries(
      others.map(({ name, internalHost, internalPort }) => [name, { host: internalHost, port: internalPort }])
    )
  }
}
