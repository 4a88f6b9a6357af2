import type { AccessChange, AccessState } from '../../access/index.js'
import type { ContextPlugins } from '../../eventstore/index.js'
import type { KnownProcessor } from '../../messaging/index.js'
import type {
  ContextSettings,
  NodeAddress,
  NodeAndRole,
  NodeDescription,
  RecoveryDecision
} from './records.js'

/** The initial groups, contexts, applications and users of a new cluster. Tokens and passwords are already hashed. */
export interface ClusterTemplate {
  readonly groups: readonly { readonly name: string; readonly roles: readonly NodeAndRole[] }[]
  readonly contexts: readonly ContextSettings[]
  readonly access: AccessState
  /** The properties of `_admin`. */
  readonly adminMetaData?: Readonly<Record<string, string>>
}

/** The preserved event store from which a new context is initialised. */
export interface InitialStore {
  /** The nodes that hold the store. */
  readonly nodes: readonly string[]
  /** The id of the context that the store belonged to. */
  readonly contextId: number
  /** The plugins recorded in a restored backup, so that nodes can apply their interceptors before the context has a leader. */
  readonly plugins?: ContextPlugins
}

/** The fields of a change that deletes contexts. */
interface Deletion {
  readonly name: string
  /** Adds the contexts to `MetadataState.deletions`. The leader sets it once all nodes support it. */
  readonly isRecorded?: true
}

/** Identifies a context for as long as it keeps its name. A change that has an earlier revision is outdated. */
interface Naming {
  readonly contextId: number
  readonly nameRevision: number
}

/** A change to the cluster metadata. It is stored as JSON in the `_admin` log, and every later release must be able to read it. */
export type MetadataChange =
  | {
      readonly kind: 'initialise'
      readonly cluster?: string
      readonly node?: NodeDescription
      /** Contexts to create in the same entry, so that a crash cannot leave the cluster without them. */
      readonly contexts?: readonly string[]
      /** The subset of `contexts` to create as DCB contexts. */
      readonly dcbContexts?: readonly string[]
    }
  | {
      readonly kind: 'applyTemplate'
      readonly cluster: string
      readonly node: NodeDescription
      readonly template: ClusterTemplate
    }
  /** Adds the missing record of a standalone node. Early releases initialised such nodes without writing a record. */
  | { readonly kind: 'adoptNode'; readonly cluster: string; readonly node: NodeDescription }
  | {
      readonly kind: 'registerNode'
      readonly node: NodeDescription
      readonly contexts: 'all' | readonly string[]
      /** The node's role, unless it is PRIMARY. If set, `contexts` is ignored. A node that is already registered keeps its roles. */
      readonly role?: string
      readonly atMs: number
    }
  | {
      readonly kind: 'setNodeRole'
      readonly node: string
      readonly role: string
      /** Leaves the existing replication groups as they are. */
      readonly futureOnly?: true
      readonly atMs: number
    }
  /** Updates a node's record. `name` is its name before the change. */
  | { readonly kind: 'describeNode'; readonly name: string; readonly node: NodeDescription }
  /** Records a node's new name or internal address. `member` is the node's member id in `_admin`. */
  | ({ readonly kind: 'moveNode'; readonly member: number } & NodeAddress)
  | { readonly kind: 'unregisterNode'; readonly name: string; readonly atMs: number }
  /** Discards the roles that are planned for a node that has never joined. */
  | { readonly kind: 'unregisterPlannedNode'; readonly name: string }
  /** Records that an operator has reviewed what the restore installed. */
  | { readonly kind: 'confirmRestore' }
  | {
      readonly kind: 'createGroup'
      readonly name: string
      readonly roles: readonly NodeAndRole[]
      readonly atMs: number
    }
  | ({ readonly kind: 'deleteGroup'; readonly preserve?: true } & Deletion)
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
      /** The members of the replication group, if the group has to be created. If absent or empty, the primaries of `_admin` are used. */
      readonly roles?: readonly NodeAndRole[]
      readonly atMs?: number
      /** The id of the preserved context that previously had this name. */
      readonly follows?: number
      readonly firstStore?: InitialStore
      /** The leader sets it once all nodes support it. */
      readonly uid?: string
    }
  | {
      readonly kind: 'updateContext'
      readonly name: string
      readonly metaData: Readonly<Record<string, string>>
    }
  /** Like `updateContext`, for `_admin`. */
  | { readonly kind: 'updateAdminContext'; readonly metaData: Readonly<Record<string, string>> }
  | ({ readonly kind: 'deleteContext'; readonly preserve?: true } & Deletion)
  | { readonly kind: 'convertContext'; readonly name: string }
  /** Replaces a context with an empty one, which gets `uid`. */
  | ({ readonly kind: 'purgeContext'; readonly uid?: string } & Deletion)
  /** Orders a switch-over from this context to its copy. The next two kinds follow by reconciliation. */
  | ({
      readonly kind: 'beginSwitchOver'
      readonly copyId: number
      readonly keepAs: string
      readonly arms: boolean
    } & Naming)
  /** Reports that the source has been retired, and gives both contexts their new names. */
  | ({ readonly kind: 'exchangeNames' } & Naming)
  /** Reports that the context has taken over. */
  | ({ readonly kind: 'finishSwitchOver' } & Naming)
  | {
      readonly kind: 'balanceProcessor'
      readonly context: string
      readonly name: string
      readonly tokenStoreIdentifier: string
      readonly isBalanced: boolean
    }
  /** Adds event processors to those that a context is known to have, or replaces them. */
  | {
      readonly kind: 'saveProcessors'
      readonly context: string
      readonly processors: readonly KnownProcessor[]
    }
  | {
      readonly kind: 'forgetProcessor'
      readonly context: string
      readonly name: string
      readonly application: string
    }
  /** Replaces a context's plugins, provided that their revision is still `follows`. */
  | {
      readonly kind: 'setPlugins'
      readonly name: string
      readonly contextId: number
      readonly follows: number
      readonly plugins: ContextPlugins
    }
  | { readonly kind: 'access'; readonly change: AccessChange }
  /** Quorum-loss recovery of the whole cluster: this member becomes the only node, under a new cluster id. */
  | {
      readonly kind: 'continueAlone'
      readonly cluster: string
      readonly member: number
      readonly node?: string
      /** The survivor's member id by Raft group. Lists only the groups that were removing the survivor while it still had a replica. */
      readonly copies?: Readonly<Record<number, number>>
      readonly recovery?: RecoveryDecision
    }
  /** Quorum-loss recovery of the contexts listed in `recovery`, all of which belong to `group`. This member becomes their only replica. */
  | {
      readonly kind: 'continueContexts'
      readonly group: string
      readonly node: string
      readonly member: number
      readonly recovery: RecoveryDecision
    }
  /** A leader reports that these membership revisions have taken effect. Context id 0 is `_admin`. */
  | {
      readonly kind: 'settled'
      readonly revisions: readonly (readonly [contextId: number, revision: number])[]
    }

/** The variant of `MetadataChange` with the given `kind`. */
export type MetadataChangeOf<K extends MetadataChange['kind']> = Extract<MetadataChange, { kind: K }>
