/** The exit code of `backup create` and `backup verify` for a backup that can be restored, but is not current. */
export const NOT_CURRENT_EXIT_CODE = 3

/** A reason why a backup may lack data that was acknowledged before it began. A backup without gaps is current. */
export interface Gap {
  /** The name of a context, or `_admin` for the cluster metadata. */
  readonly context: string
  readonly cause: GapCause
  /** The underlying error, for a context that is missing. */
  readonly detail?: string | undefined
}

/** With `unconfirmed` and `noCheckpoint`, the backup holds a state of the context that may be stale. With the others it holds none. */
export type GapCause = keyof typeof SENTENCES

const SENTENCES = {
  unconfirmed: (names: string) =>
    `The node could not catch up with a leader of ${names}: other nodes may have had newer data.`,
  noCheckpoint: (names: string) =>
    `The node could not write a checkpoint of ${names}, so the backup lacks the newest data: its disk is full, or contexts were being changed.`,
  notStored: (names: string) =>
    `The node does not store ${names}: back up another node too, and then pass --stored-only here.`,
  unavailable: (names: string) => `The backup lacks ${names}, because the node had no usable replica.`,
  unreadable: (names: string) => `The backup lacks ${names}, because the node could not read all events.`
}

export const GAP_CAUSES = Object.keys(SENTENCES) as readonly GapCause[]

const DETAILS_MAX = 5
const UNCONFIRMED_WARNING = /^The node could not catch up with a leader of (.+): other nodes/

export function isMissing({ cause }: Gap): boolean {
  return cause !== 'unconfirmed' && cause !== 'noCheckpoint'
}

/** One warning for each cause. */
export function describeGaps(gaps: readonly Gap[]): string[] {
  return [...new Set(gaps.map(({ cause }) => cause))].map(cause => {
    const same = gaps.filter(gap => gap.cause === cause)
    const details = same.flatMap(({ context, detail }) => (detail ? `${context}: ${detail}.` : []))
    const names = same.map(({ context }) => context).join(', ')
    return [SENTENCES[cause](names), ...details.slice(0, DETAILS_MAX)].join(' ')
  })
}

/** The gaps of a manifest or a report. Versions up to 0.3.0 recorded none, but warned of some. */
export function gapsOf(backup: {
  readonly gaps?: readonly Gap[]
  readonly warnings: readonly string[]
}): readonly Gap[] {
  return (
    backup.gaps ??
    backup.warnings
      .flatMap(warning => UNCONFIRMED_WARNING.exec(warning)?.[1]?.split(', ') ?? [])
      .map(context => ({ context, cause: 'unconfirmed' }))
  )
}
