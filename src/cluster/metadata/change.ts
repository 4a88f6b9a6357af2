import type { AccessChange, AccessState } from '../../access/index.js'
import type { ContextRecord, NodeAndRole, NodeDescription, RecoveryOrder } from './records.js'

/** What a new cluster is to have. Tokens and passwords are hashed already. */
export interface ClusterTemplate {
  readonly groups: readonly { readonly name: string; readonly roles: readonly NodeAndRole[] }[]
  readonly contexts: readonly Pick<ContextRecord, 'name' | 'replicationGroup' | 'metaData' | 'dcb'>[]
  readonly access: AccessState
}

/** The preserved event store with which a context begins. */
export interface FirstStore {
  /** Each of them has it. */
  readonly nodes: readonly string[]
  /** Of the context that it belonged to. */
  readonly contextId: number
}

/** A change of the configuration, as the log of `_admin` holds it: JSON, readable by every later version. */
export type MetadataChange =
  | {
      readonly kind: 'initialise'
      readonly cluster?: string
      readonly node?: NodeDescription
      /** Created in the same step, so that a crash leaves no cluster without them. */
      readonly contexts?: readonly string[]
      /** Those of `contexts` that are DCB contexts. */
      readonly dcbContexts?: readonly string[]
    }
  | {
      readonly kind: 'applyTemplate'
      readonly cluster: string
      readonly node: NodeDescription
      readonly template: ClusterTemplate
    }
  /** Adds the record of a standalone node whose cluster began in a version without records. */
  | { readonly kind: 'adoptNode'; readonly cluster: string; readonly node: NodeDescription }
  | {
      readonly kind: 'registerNode'
      readonly node: NodeDescription
      readonly contexts: 'all' | readonly string[]
      readonly atMs: number
    }
  /** `name`: the name before the change. */
  | { readonly kind: 'describeNode'; readonly name: string; readonly node: NodeDescription }
  /** The node with this id in `_admin` runs under another name or internal address. */
  | {
      readonly kind: 'moveNode'
      readonly member: number
      readonly name: string
      readonly internalHost: string
      readonly internalPort: number
    }
  | { readonly kind: 'unregisterNode'; readonly name: string; readonly atMs: number }
  | {
      readonly kind: 'createGroup'
      readonly name: string
      readonly roles: readonly NodeAndRole[]
      readonly atMs: number
    }
  | { readonly kind: 'deleteGroup'; readonly name: string; readonly preserve?: true }
  | {
      readonly kind: 'setMember'
      readonly group: string
      readonly node: string
      readonly role: string
      readonly atMs: number
    }
  | {
      readonly kind: 'removeMember'
      readonly group: string
      readonly node: string
      readonly atMs: number
      readonly preserve?: true
    }
  | {
      readonly kind: 'createContext'
      readonly name: string
      readonly replicationGroup: string
      readonly metaData: Readonly<Record<string, string>>
      readonly dcb?: boolean
      /** Members of a new group. Absent or empty: the primaries of `_admin`. */
      readonly roles?: readonly NodeAndRole[]
      readonly atMs?: number
      /** Id of the preserved context that had this name. */
      readonly follows?: number
      readonly firstStore?: FirstStore
    }
  | {
      readonly kind: 'updateContext'
      readonly name: string
      readonly metaData: Readonly<Record<string, string>>
    }
  | { readonly kind: 'deleteContext'; readonly name: string; readonly preserve?: true }
  | { readonly kind: 'convertContext'; readonly name: string }
  | { readonly kind: 'purgeContext'; readonly name: string }
  | {
      readonly kind: 'balanceProcessor'
      readonly context: string
      readonly name: string
      readonly tokenStoreIdentifier: string
      readonly isBalanced: boolean
    }
  | { readonly kind: 'access'; readonly change: AccessChange }
  /** The majority is lost for good. This member goes on alone, as another cluster. */
  | {
      readonly kind: 'continueAlone'
      readonly cluster: string
      readonly member: number
      readonly node?: string
      /** The survivor's member ids in contexts that it was to give up and still stores, by their `group`. */
      readonly copies?: Readonly<Record<number, number>>
      readonly recovery?: RecoveryOrder
    }
  /** The contexts in `recovery`, all of this replication group, have lost their majority for good. This member goes on alone. */
  | {
      readonly kind: 'continueContexts'
      readonly group: string
      readonly node: string
      readonly member: number
      readonly recovery: RecoveryOrder
    }
  /** A leader reports that these revisions of the members are in force. Context id 0 is `_admin`. */
  | {
      readonly kind: 'settled'
      readonly revisions: readonly (readonly [contextId: number, revision: number])[]
    }
