/** A problem with the segments of a streaming event processor, or a gap in the information about them. */
export interface ProcessorWarning {
  readonly kind: 'silentNode' | 'claimedTwice' | 'unclaimed'
  readonly message: string
}
