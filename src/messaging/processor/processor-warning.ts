/** Something that is wrong with the segments of a streaming processor, or with what is known of them. */
export interface ProcessorWarning {
  readonly kind: 'silentNode' | 'claimedTwice' | 'unclaimed'
  readonly message: string
}
