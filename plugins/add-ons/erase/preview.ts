/** Describes what would be erased. It shows no payload, because the output of a command often ends up in a log. */

import { autoWidthTable } from '../../../src/cli/commands/admin/table.js'
import { counted, formatCount } from '../../../src/cli/progress.js'
import { formatList } from '../../../src/kernel/index.js'
import type { Copies, CopySearch } from './copies.js'
import type { Selection } from './selection.js'

const ROWS_MAX = 10

export interface Findings {
  readonly selection: Selection
  readonly copies: Copies
  readonly search: CopySearch
}

/** Returns a phrase such as `3 events and 1 snapshot`. */
export function formatAmount({ selection, copies }: Findings): string {
  const { length } = copies.scheduled
  return formatList([
    counted(selection.tokens.length, 'event'),
    counted(copies.snapshotCount, 'snapshot'),
    ...(length > 0 ? [counted(length, 'scheduled event')] : [])
  ])
}

export function formatPreview(where: string, findings: Findings): string {
  const { selection, search } = findings
  const { masking } = search
  const { tokens, sample, countsByType, erasedTokens } = selection
  const skippedCount = selection.skippedTokens.length
  const lines = [`To ${masking ? 'mask' : 'erase'} in ${where}: ${formatAmount(findings)}.`]
  if (tokens.length > 0) {
    const types = [...countsByType].sort(([, one], [, other]) => other - one)
    const rows = sample.map(({ token, aggregateIdentifier: id, aggregateSequenceNumber, payloadType }) =>
      id === '' ? [token, '-', '-', payloadType] : [token, id, aggregateSequenceNumber, payloadType]
    )
    const fields = Array.from(masking?.counts ?? [], ([{ text }, count]) => [text, formatCount(count)])
    lines.push(
      '',
      ...(masking ? [autoWidthTable([['Field', 'Events'], ...fields])] : []),
      autoWidthTable([
        ['Type', 'Events'],
        ...types.slice(0, ROWS_MAX).map(([type, count]) => [type, formatCount(count)])
      ]) + (types.length > ROWS_MAX ? `and ${counted(types.length - ROWS_MAX, 'more type')}\n` : ''),
      autoWidthTable([['Token', 'Aggregate', 'Sequence', 'Type'], ...rows]) +
        (tokens.length > rows.length
          ? `and ${formatCount(tokens.length - rows.length)} more, up to token ${tokens.at(-1)}\n`
          : '')
    )
  }
  if (masking?.sharedCount)
    lines.push(
      `About others too: ${counted(masking.sharedCount, 'event')} with another value of the tag ${search.subject!.key}. The fields are masked whomever they belong to.`
    )
  if (erasedTokens.length > 0) lines.push(`Already erased: ${counted(erasedTokens.length, 'event')}.`)
  if (skippedCount > 0)
    lines.push(
      masking
        ? `Cannot be masked: ${counted(skippedCount, 'event')} whose payload is not JSON, or is encrypted while the plugin encryption is not active. Limit each field to its type, as in --field 'TYPE:$.email', or activate the plugin.`
        : `Cannot be erased as a whole: ${counted(skippedCount, 'event')} with DCB tags, because decisions may depend on them. Mask their personal fields instead, as in --field '$.email'.`
    )
  return lines.join('\n').trimEnd()
}

/** Returns a warning for each kind of place in which the data may remain. */
export function remainderWarnings({ copies, search: { masking, remaining } }: Findings): string[] {
  const { remainingTags = [], remainingFields = [], counts = [], values } = masking ?? {}
  const absent = [...counts].filter(([, count]) => count === 0).map(([{ text }]) => text)
  const [tags, fields] = [[...remainingTags], [...remainingFields]]
  return [
    absent.length > 0 &&
      (absent.length < masking!.fields.length || copies.snapshotCount > 0) &&
      `No selected event has a value in these fields, so check their spelling:${list(absent)}`,
    tags.length > 0 &&
      `An erased value is also a tag value or an aggregate identifier, which stays. The tag keys or aggregate types are:${list(tags)}`,
    fields.length > 0 &&
      `An erased value also occurs in other fields, where it stays unless you add them with --field:${list(fields)}`,
    remaining.size > 0 &&
      `These may hold the same data, and stay as they are (-o json lists all):${list([...remaining])}`,
    values?.isIncomplete === true &&
      'There are too many different values to look for all of them in snapshots, scheduled events and tags. Erase fewer people at once.'
  ].flatMap(warning => (warning ? `Warning: ${warning}` : []))
}

/** Returns the first items, each on a new line. */
export function list(items: readonly string[]): string {
  const more = items.length - ROWS_MAX
  return [...items.slice(0, ROWS_MAX), ...(more > 0 ? [`and ${formatCount(more)} more`] : [])]
    .map(item => `\n  ${item.replace(/\p{Cc}/gu, '?')}`)
    .join('')
}
