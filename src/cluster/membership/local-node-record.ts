import { formatAddress, reasonOf } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import type { NodeDescription, NodeRecord } from '../metadata/records.js'
import type { MetadataWriter } from '../routing/metadata-writer.js'
import { isSameNodeAddress } from './recovery-file.js'

export interface LocalNodeRecordOptions extends ClusterDeps {
  readonly changes: MetadataWriter
  /** Returns whether this node is running at a new address from `recovery.json`, but `_admin` has not recorded the move yet. */
  readonly isMoving: () => boolean
}

/** Keeps this node's record in the cluster metadata up to date, so that other nodes learn of a new port or host name. */
export class LocalNodeRecord {
  #isChanging = false

  constructor(private readonly options: LocalNodeRecordOptions) {}

  get current(): NodeRecord | undefined {
    const { ownId, metadata } = this.options.admin
    return ownId === undefined ? undefined : metadata.nodes.find(({ member }) => member === ownId)
  }

  /** Throws if this node was started with a name or address at which its peers cannot reach it. */
  check(): void {
    if (this.options.isMoving()) return
    planRecordUpdate(this.options.admin.metadata, this.current, this.options.describe())
  }

  /** Submits a change in the background if the record is missing or out of date. */
  update(): void {
    const { admin, changes, describe, randomId, log } = this.options
    // An update would associate the new journal with the old member id, although that member's votes were lost with the old journal.
    if (admin.isJournalLost || this.options.isMoving()) return
    const node = describe()
    const { current } = this
    const change = this.#isChanging ? undefined : planRecordUpdate(admin.metadata, current, node)
    if (change === undefined) return
    this.#isChanging = true
    const isNew = change === 'adopt'
    changes
      .send(
        isNew
          ? { kind: 'adoptNode', cluster: randomId(), node }
          : { kind: 'describeNode', name: current!.name, node }
      )
      .catch((error: unknown) =>
        log.debug({ reason: reasonOf(error) }, "failed to update this node's record in _admin")
      )
      .finally(() => {
        this.#isChanging = false
      })
  }
}

/**
 * Returns the change that brings this node's record up to date, if any. Throws AXONIQ-2500 if the node's name or internal address has
 * changed, because its peers could not reach it. A node without peers may change both, since containers often get a new host name on every
 * start.
 */
function planRecordUpdate(
  metadata: ClusterMetadata,
  recorded: NodeRecord | undefined,
  node: NodeDescription
): 'adopt' | 'describe' | undefined {
  if (!metadata.initialised) return undefined
  if (metadata.nodes.length === 0) return 'adopt'
  if (recorded === undefined) return undefined
  if (!isSameNodeAddress(recorded, node) && metadata.nodes.length > 1) {
    throw new ServerError(
      'AXONIQ-2500',
      `This node is registered in the cluster as ${formatNode(recorded)}, but was started as ${formatNode(node)}, so the other nodes cannot reach it. Either restore the previous values of axoniq.axonserver.name, internal-hostname, internal-domain and internal-port, or list the exact new name and address in recovery.json (see docs/how-to/move-nodes.md). Neither option loses data. If a quorum of the other nodes is running, you can instead unregister ${recorded.name} there and join this node with new, empty directories. Keep the old directories until the node has caught up. If the quorum is permanently lost, start the node with the most events with myelin.cluster.continue-alone=${metadata.cluster} (see docs/how-to/recover-from-quorum-loss.md)`
    )
  }
  return matchesRecord(recorded, node) ? undefined : 'describe'
}

function matchesRecord(recorded: NodeRecord, node: NodeDescription): boolean {
  const keys = Object.keys(node) as (keyof NodeDescription)[]
  return keys.every(key => JSON.stringify(recorded[key]) === JSON.stringify(node[key]))
}

function formatNode({ name, internalHost, internalPort }: NodeDescription): string {
  return `${name} at ${formatAddress(internalHost, internalPort)}`
}
