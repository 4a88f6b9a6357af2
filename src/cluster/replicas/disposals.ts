import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { isSuperseded } from '../metadata/recovery-changes.js'
import type { ClusterCalls, Disposal, Disposals, Leaver } from '../rpc/protocol.js'

/**
 * What a node that `_admin` has removed does with its copies. The removal alone does not prove that others have the events, and the
 * node's own configuration may be old. So one that contains the removal decides. If no node answers with one, all files are set aside.
 */
export async function findDisposals(
  leaver: Leaver,
  metadata: ClusterMetadata,
  calls: Pick<ClusterCalls, 'fate'>
): Promise<Disposals> {
  const known = leaver.copies.length === 0 ? {} : disposalsOf(leaver, metadata)
  if (known !== undefined) return known
  const others = metadata.nodes.filter(({ member }) => member !== leaver.member)
  const answers = others.map(async ({ name, internalHost: host, internalPort: port }) => {
    const { disposals } = await calls.fate({ host, port }, { cluster: metadata.cluster!, leaver })
    if (disposals === undefined) throw new Error(`${name} does not know of the removal`)
    return disposals
  })
  return Promise.any(answers).catch(() =>
    Object.fromEntries(leaver.copies.map(({ contextId }) => [contextId, 'setAside' as const]))
  )
}

/** Undefined: this configuration is older than the removal of the node. */
export function disposalsOf({ member, copies }: Leaver, metadata: ClusterMetadata): Disposals | undefined {
  const { nodes, contexts } = metadata
  if (nodes.length === 0) return undefined
  if (member !== undefined && (!metadata.hasGivenId(member) || nodes.some(node => node.member === member)))
    return undefined
  const records = new Map(contexts.map(record => [record.contextId, record]))
  const disposalOf = (contextId: number, id: number): Disposal => {
    const record = records.get(contextId)
    if (record === undefined) return metadata.isPreserved(contextId) ? 'preserve' : 'delete'
    if (isSuperseded(record.continued, id)) return 'setAside'
    const { preserving, revision } = metadata.groupOf(record)
    if (preserving?.includes(id)) return 'preserve'
    return record.settled < revision ? 'setAside' : 'delete'
  }
  return Object.fromEntries(copies.map(({ contextId, id }) => [contextId, disposalOf(contextId, id)]))
}
