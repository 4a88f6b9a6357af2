import { type Logger, reasonOf } from '../../kernel/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import type { NodeDescription, NodeRecord } from '../metadata/records.js'
import type { MetadataWriter } from '../routing/metadata-writer.js'
import { identityChange } from './own-identity.js'

export interface OwnRecordOptions {
  readonly admin: AdminGroup
  readonly changes: MetadataWriter
  readonly describe: () => NodeDescription
  readonly randomId: () => string
  /** The node runs at the new address that `recovery.json` gives it, which is not recorded yet. */
  readonly isMoving: () => boolean
  readonly log: Logger
}

/** The record of this node in the configuration. A new port or host name is written to it, because other nodes need to know. */
export class OwnRecord {
  #isChanging = false

  constructor(private readonly options: OwnRecordOptions) {}

  get current(): NodeRecord | undefined {
    const { ownId, metadata } = this.options.admin
    return ownId === undefined ? undefined : metadata.nodes.find(({ member }) => member === ownId)
  }

  /** Throws if this node was started with a name or address under which the other nodes could not find it. */
  check(): void {
    if (this.options.isMoving()) return
    identityChange(this.options.admin.metadata, this.current, this.options.describe())
  }

  update(): void {
    const { admin, changes, describe, randomId, log } = this.options
    // The record would get the new journal, and keep the id whose votes were in the old one.
    if (admin.isJournalLost) return
    if (this.options.isMoving()) return
    const node = describe()
    const { current } = this
    const change = this.#isChanging ? undefined : identityChange(admin.metadata, current, node)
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
        log.debug({ reason: reasonOf(error) }, 'the record of this node in _admin is not updated yet')
      )
      .finally(() => {
        this.#isChanging = false
      })
  }
}
