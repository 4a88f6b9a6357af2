// The dashboard's page compiles this file too, so it imports nothing.

export interface TransformationRow {
  readonly id: string
  readonly description: string
  readonly state: 'ACTIVE' | 'CANCELLED' | 'APPLYING' | 'APPLIED'
  /** Of its last change, from 0. */
  readonly sequence: number
  /** −1 until it is applied. */
  readonly appliedAtMs: number
  readonly applyRequester: string
}

/** What one node knows about the transformations of a context, and how far its work is. Nodes exchange it as JSON. */
export interface TransformationSummary {
  readonly context: string
  readonly newest: readonly TransformationRow[]
  readonly eventsLeft: number
  readonly oldContent: 'kept' | 'erasing' | 'erased'
  readonly obstacle: string | undefined
}
