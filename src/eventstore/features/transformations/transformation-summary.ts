// The dashboard also compiles this file, so it must not import anything.

/** One transformation as the dashboard lists it. */
export interface TransformationRow {
  readonly id: string
  readonly description: string
  readonly state: 'ACTIVE' | 'CANCELLED' | 'APPLYING' | 'APPLIED'
  /** The zero-based sequence of its last change. */
  readonly sequence: number
  /** When it was applied, in milliseconds since the epoch, or −1 if it has not been applied. */
  readonly appliedAtMs: number
  readonly applyRequester: string
}

/** One node's view of a context's transformations, including its own progress. Nodes exchange it as JSON. */
export interface TransformationSummary {
  readonly context: string
  readonly newest: readonly TransformationRow[]
  readonly eventsLeft: number
  readonly oldContent: 'kept' | 'erasing' | 'erased'
  readonly obstacle: string | undefined
}
