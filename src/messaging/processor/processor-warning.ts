/** A warning about a streaming event processor: its segments have a problem, or the information about them is incomplete. */
export interface ProcessorWarning {
  readonly kind: 'silentNode' | 'claimedTwice' | 'unclaimed'
  readonly message: string
}
