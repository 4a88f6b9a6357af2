/** The exit code of `backup create` and `backup verify` for a backup that can be restored, but is not current. */
export const NOT_CURRENT_EXIT_CODE = 3

/** A reason why a backup may lack data that was acknowledged before it started. A backup without gaps is current. */
export interface BackupGap {
  /** The name of a context, or `_admin` for the cluster metadata. */
  readonly context: string
  readonly cause: GapCause
  /** The underlying error, if the context is missing. */
  readonly detail?: string | undefined
}

/** Why a context has a gap. With `unconfirmed` or `noCheckpoint`, the context is saved but may be stale. Otherwise it is missing. */
export type GapCause = keyof typeof GAP_MESSAGES

const GAP_MESSAGES = {
  unconfirmed: (names: string) =>
    `The node could not catch up with a leader of ${names}: other nodes may have had newer data.`,
  noCheckpoint: (names: string) =>
    `The node could not write a checkpoint of ${names}, so the backup lacks the newest data. Either the disk is full, or contexts were being reconfigured.`,
  notStored: (names: string) =>
    `The node does not store ${names}: back up another node as well, and use --stored-only when you back up this node.`,
  unavailable: (names: string) => `The backup lacks ${names}, because the node had no usable replica.`,
  unreadable: (names: string) => `The backup lacks ${names}, because the node could not read all events.`
}

export const GAP_CAUSES = Object.keys(GAP_MESSAGES) as readonly GapCause[]

const DETAILS_MAX = 5

/** Returns whether the context is missing from the backup altogether, rather than possibly stale. */
export function isContextMissing({ cause }: BackupGap): boolean {
  return cause !== 'unconfirmed' && cause !== 'noCheckpoint'
}

/** Returns one warning for each distinct cause. */
export function describeGaps(gaps: readonly BackupGap[]): string[] {
  return [...new Set(gaps.map(({ cause }) => cause))].map(cause => {
    const same = gaps.filter(gap => gap.cause === cause)
    const details = same.flatMap(({ context, detail }) => (detail ? `${context}: ${detail}.` : []))
    const names = same.map(({ context }) => context).join(', ')
    return [GAP_MESSAGES[cause](names), ...details.slice(0, DETAILS_MAX)].join(' ')
  })
}
