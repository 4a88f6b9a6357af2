import { type Logger, reasonOf } from '../../kernel/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import type { NodeDescription, NodeRecord } from '../metadata/records.js'
import type { MetadataWriter } from '../routing/metadata-writer.js'
import { planRecordUpdate } from './own-identity.js'

export interface LocalNodeRecordOptions {
  readonly admin: AdminGroup
  readonly changes: MetadataWriter
  readonly describe: () => NodeDescription
  readonly randomId: () => string
  /** Returns whether this node runs at a new address from `recovery.json` that has not been recorded yet. */
  readonly isMoving: () => boolean
  readonly log: Logger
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
    // An update would record the new journal under the old member id, whose votes were lost with the old journal.
    if (admin.isJournalLost) return
    if (this.options.isMoving()) return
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
