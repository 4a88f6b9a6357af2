/**
 * What only an operator can know or decide: that the finding's nodes will not come back, that a node's data is gone, that the automatic
 * repair keeps failing, that no backup or old directory has the events, or that this alternative is the one that is wanted.
 */
export type RemedyCondition = 'nodesLost' | 'dataLost' | 'repairFails' | 'noSource' | 'chosen'

/** One step of a remedy, for programs. Nodes also send it to each other, as JSON. */
export type RemedyAction = { readonly onlyIf?: RemedyCondition } & (
  | {
      /** Send `myelin ARGS` to `node`. The operator must add `missingOption`, with a value. */
      readonly kind: 'run'
      readonly node: string | undefined
      readonly args: readonly string[]
      readonly missingOption?: string
    }
  /** Bring the node back into service. */
  | { readonly kind: 'startNode'; readonly node: string }
  /** Stop the node, move its journal aside, and start it. */
  | { readonly kind: 'moveJournal'; readonly node: string }
  /** Move a directory out of the node's event storage, and keep it. A relative path starts at the event storage. */
  | {
      readonly kind: 'moveDirectory'
      readonly node: string
      readonly path: string
      readonly whileStopped: boolean
    }
  /** Make any node but `otherThan` a PRIMARY of the context. */
  | { readonly kind: 'addPrimary'; readonly context: string; readonly otherThan: string }
)
