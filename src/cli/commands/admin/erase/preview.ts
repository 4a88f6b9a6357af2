import { counted, formatCount } from '../../../progress.js'
import { autoWidthTable } from '../table.js'
import type { Selection } from './selection.js'

const TYPES_MAX = 10

/** Describes what would be erased. It shows no payload, because the output of a command often ends up in a log. */
export function formatPreview(place: string, selection: Selection, snapshotCount: number): string {
  const { tokens, sample, countsByType, blankCount, taggedCount } = selection
  const lines = [
    `To erase in ${place}: ${counted(tokens.length, 'event')} and ${counted(snapshotCount, 'snapshot')}.`
  ]
  if (tokens.length > 0) {
    const types = [...countsByType].sort(([, one], [, other]) => other - one)
    const rows = sample.map(({ token, aggregateIdentifier: id, aggregateSequenceNumber, payloadType }) =>
      id === '' ? [token, '-', '-', payloadType] : [token, id, aggregateSequenceNumber, payloadType]
    )
    lines.push(
      '',
      autoWidthTable([
        ['Type', 'Events'],
        ...types.slice(0, TYPES_MAX).map(([type, count]) => [type, formatCount(count)])
      ]) + (types.length > TYPES_MAX ? `and ${counted(types.length - TYPES_MAX, 'more type')}\n` : ''),
      autoWidthTable([['Token', 'Aggregate', 'Sequence', 'Type'], ...rows]) +
        (tokens.length > rows.length
          ? `and ${formatCount(tokens.length - rows.length)} more, up to token ${tokens.at(-1)}\n`
          : '')
    )
  }
  if (blankCount > 0) lines.push(`Already erased: ${counted(blankCount, 'event')}.`)
  if (taggedCount > 0)
    lines.push(
      `Cannot be erased: ${counted(taggedCount, 'event')} with DCB tags, because the protocol cannot transform tagged events. To make such data erasable, store it with the plugin encryption, and destroy its key with "myelin shred". See docs/how-to/encrypt-personal-data.md.`
    )
  return lines.join('\n').trimEnd()
}
