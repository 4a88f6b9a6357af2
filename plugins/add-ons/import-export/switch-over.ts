import { setTimeout as delay } from 'node:timers/promises'
import { formatCount } from '../../../src/cli/progress.js'
import { formatList } from '../../../src/kernel/index.js'
import { type Transformation, TransformationState } from '../../../src/wire/generated/event.js'
import type { EventCopier } from './event-copier.js'
import type { ServerLog } from './server-log.js'

/** The source counts as idle if it stores no event for this long. */
const IDLE_MS = 1000

/** A whole context that has been copied from a server, so that applications can switch over to it. */
export interface Copy {
  readonly context: string
  readonly sourceContext: string
  readonly source: ServerLog
  readonly target: ServerLog
  readonly copier: EventCopier
  readonly listsSchedules: boolean
  /** The source's transformations before this run compared any event. */
  readonly earlierTransformations: readonly Transformation[]
}

/** What an import has found out at its end. */
export interface Outcome {
  readonly omissions: string[]
  /** Whether the import moves the publication of scheduled events to the target (`--switch-over`). */
  readonly isSwitchOver: boolean
  isEveryContext: boolean
}

/** Throws unless the sources are idle, and both sides of each copy still end with its last verified event. */
export async function checkCaughtUp(copies: readonly Copy[]): Promise<void> {
  await delay(IDLE_MS)
  const behind: string[] = []
  for (const { context, source, copier } of copies) {
    // The first context may have been verified hours ago.
    await copier.verify()
    const stored = await source.range()
    await copier.checkContinuity(stored)
    if (stored.to > copier.verified.to)
      behind.push(`${formatCount(stored.to - copier.verified.to)} in ${context}`)
  }
  if (behind.length > 0)
    throw new Error(
      `The source is still receiving events, and has more than the copy (${behind.join(', ')}). Do not switch over yet. Run the command again with --follow, and stop the applications before you press Ctrl-C`
    )
}

/** Returns what a copy may lack although its events were verified. */
export async function findOmissions({ source, target, earlierTransformations }: Copy): Promise<string[]> {
  const { APPLYING, APPLIED } = TransformationState
  const omissions: string[] = []
  if (source.isKindAssumed)
    omissions.push(
      'no tags were copied, because the source does not tell this token whether it is a DCB context'
    )
  const applied = new Set(
    earlierTransformations
      .filter(({ state }) => state === APPLIED)
      .map(({ transformationId }) => transformationId?.id)
  )
  const isNew = ({ state, transformationId }: Transformation) =>
    (state === APPLYING || state === APPLIED) && !applied.has(transformationId?.id)
  if ((await source.transformations()).some(isNew))
    omissions.push('the source was transformed during the import, so the copy may have the earlier content')
  const { from } = await target.range()
  if (from > (await source.range()).from)
    omissions.push(
      `retention has deleted the events before token ${from} from the target, although the source has some of them`
    )
  return omissions
}

/** Returns the steps after an import that is ready for the switch-over. */
export function switchOver(
  copies: readonly Copy[],
  { isEveryContext, isSwitchOver, omissions }: Outcome,
  canHandOver: boolean
): string {
  const names = formatList(copies.map(({ context }) => context))
  const outcome =
    omissions.length === 0
      ? `The copy is complete: the target has every event of ${names}.`
      : `The copy of ${names} has caught up, except for the warnings above.`
  const steps = [
    !canHandOver &&
      'Cancel the scheduled events and deadlines that are still pending in the source. It would publish them, which closes the way back.',
    'Make sure that no application can write to the source. If it has stored an event since, run this command again.',
    canHandOver &&
      !isSwitchOver &&
      'If the applications schedule events, run this command again with --switch-over. Until then, the source publishes them, and the target may refuse new ones.',
    canHandOver && "Give the target the source's consistency and idempotency rules, if it has any.",
    'Point the applications to the target (axon.axonserver.servers), and start them. Their tracking tokens remain valid.',
    !canHandOver && 'Schedule the cancelled events and deadlines again, in the target.',
    "Back up the target, and keep the source's data."
  ].filter(Boolean)
  return `
${outcome} ${isEveryContext ? 'The source lists no other contexts for this token.' : 'Any other contexts of the source were not copied.'}

To switch over:
${steps.map((step, i) => `  ${i + 1}. ${step}`).join('\n')}

To go back:
  ${canHandOver ? 'Stop' : 'The source is unchanged. Cancel the events and deadlines that are pending in the target, and stop'} the applications.
  Copy the new events back, with any TLS options and tokens swapped, and follow the steps that this prints:
${copies.map(({ context, sourceContext }) => `    myelin import --from TARGET:8124 -S http://SOURCE:8024 -c ${context}${context === sourceContext ? '' : ` --into ${sourceContext}`}`).join('\n')}`
}
