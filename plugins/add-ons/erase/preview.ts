/** Describes what would be erased. It shows values only on request, because the output of a script often ends up in a log. */

import { autoWidthTable } from '../../../src/cli/commands/admin/table.js'
import { counted, formatCount } from '../../../src/cli/progress.js'
import { formatList } from '../../../src/kernel/index.js'
import type { Copies, CopySearch } from './copies.js'
import type { Field } from './fields.js'
import type { Selection } from './selection.js'
import type { Masking } from './stored-events.js'

const ROWS_MAX = 10
const VERSION_ROWS_MAX = 30
const EXAMPLE_LENGTH_MAX = 40
/** A shorter word in capitals is more often an initial, or the code of a country, than the constant of an enum. */
const CONSTANT_LENGTH_MIN = 3

const IDENTIFIER = 'an identifier (of the aggregate, a tag, an object or a subject of encryption)'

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

export function formatPreview(where: string, findings: Findings, showsValues: boolean): string {
  const { selection, search } = findings
  const { masking } = search
  const { tokens, sample, erasedTokens } = selection
  const skippedCount = selection.skippedTokens.length
  const lines = [`To ${masking ? 'mask' : 'erase'} in ${where}: ${formatAmount(findings)}.`]
  if (tokens.length > 0) {
    const rows = sample.map(({ token, aggregateIdentifier: id, aggregateSequenceNumber, payloadType }) =>
      id === '' ? [token, '-', '-', payloadType] : [token, id, aggregateSequenceNumber, payloadType]
    )
    lines.push(
      '',
      ...(masking ? [formatFields(masking, showsValues), formatVersions(masking)] : [formatTypes(selection)]),
      autoWidthTable([['Token', 'Aggregate', 'Sequence', 'Type'], ...rows]) +
        (tokens.length > rows.length
          ? `and ${formatCount(tokens.length - rows.length)} more, up to token ${tokens.at(-1)}\n`
          : '')
    )
  }
  const short = [...(masking?.constants ?? [])].filter(([, length]) => length < CONSTANT_LENGTH_MIN)
  if (short.length > 0)
    lines.push(
      `These fields become empty. If one is an enum, the application cannot load it without a replacement:${list(short.map(([field]) => field))}`
    )
  if (masking?.sharedCount)
    lines.push(
      `About others too: ${counted(masking.sharedCount, 'event')} with another value of the tag ${search.subject!.key}. The fields are masked whomever they belong to.`
    )
  if (erasedTokens.length > 0) lines.push(`Already erased: ${counted(erasedTokens.length, 'event')}.`)
  if (skippedCount > 0)
    lines.push(
      masking
        ? `Cannot be masked: ${counted(skippedCount, 'event')} whose payload is neither JSON nor XML, or is encrypted while the plugin encryption is not active. Limit each field to its type, as in --field 'TYPE:$.email', or activate the plugin.`
        : `Cannot be erased as a whole: ${counted(skippedCount, 'event')} with DCB tags, because decisions may depend on them. Mask their personal fields instead, as in --field '$.email'.`
    )
  return lines.join('\n').trimEnd()
}

/** Returns what the preview's tables say about the fields, for `-o json`. */
export function describeMasking({ versions, examples }: Masking, showsValues: boolean): object {
  const byText = <T>(map: ReadonlyMap<Field, T>) =>
    Object.fromEntries(Array.from(map, ([{ text }, value]) => [text, value]))
  return {
    versions: versions.selected.map(({ type, revision, selectedCount, counts }) => ({
      type,
      version: revision,
      events: selectedCount,
      fields: byText(counts)
    })),
    ...(showsValues && { examples: byText(examples) })
  }
}

function formatFields({ counts, examples }: Masking, showsValues: boolean): string {
  const shorten = (text = '-') => {
    const line = text.replace(/\s+/g, ' ')
    return line.length > EXAMPLE_LENGTH_MAX ? `${line.slice(0, EXAMPLE_LENGTH_MAX - 1)}…` : line || '(empty)'
  }
  const rows = Array.from(counts, ([field, count]) => {
    const { before, after } = examples.get(field) ?? {}
    return [field.text, formatCount(count), ...(showsValues ? [shorten(before), shorten(after)] : [])]
  })
  return autoWidthTable([['Field', 'Events', ...(showsValues ? ['Before', 'After'] : [])], ...rows])
}

/** Lists the versions of the selected events, first those that have a field. */
function formatVersions({ versions }: Masking): string {
  const sorted = versions.selected.sort(
    (a, b) =>
      Math.sign(b.counts.size) - Math.sign(a.counts.size) ||
      a.type.localeCompare(b.type) ||
      a.revision.localeCompare(b.revision, 'en', { numeric: true })
  )
  const rows = sorted.map(({ type, revision, selectedCount, counts }) => {
    const found = Array.from(counts, ([{ path }, count]) =>
      count < selectedCount ? `${path} (in ${formatCount(count)})` : path
    )
    return [type, revision || '-', formatCount(selectedCount), found.join(', ') || '-']
  })
  return formatRows(['Type', 'Version', 'Events', 'Fields found'], rows)
}

function formatTypes({ countsByVersion }: Selection): string {
  const sorted = [...countsByVersion.values()].sort((a, b) => b.count - a.count)
  const rows = sorted.map(({ type, revision, count }) => [type, revision || '-', formatCount(count)])
  return formatRows(['Type', 'Version', 'Events'], rows)
}

function formatRows(headings: readonly string[], rows: readonly (readonly string[])[]): string {
  const more = rows.length - VERSION_ROWS_MAX
  return (
    autoWidthTable([headings, ...rows.slice(0, VERSION_ROWS_MAX)]) +
    (more > 0 ? `and ${formatCount(more)} more\n` : '')
  )
}

/**
 * Returns the reasons why masking could miss data or break an application, each with its remedy. `allowed` has the values of
 * `--allow-missing`.
 */
export function objectionsTo(masking: Masking, allowed: readonly string[]): string[] {
  const { versions, constants, identifierFields, subjectFields } = masking
  const gaps = versions.gaps
    .filter(({ version }) => !allowed.includes(version.name))
    .map(({ version, missing, suspects, isPartial }) => {
      const name = version.revision === '' ? 'the unnumbered version' : `version ${version.revision}`
      const listed = (paths: readonly string[]) => formatList(paths.slice(0, ROWS_MAX))
      const hint = suspects.length > 0 ? `, and has these unmasked fields: ${listed(suspects)}` : ''
      return `${version.type}: ${isPartial ? 'an event of ' : ''}${name} lacks ${listed(missing)}${hint}. If the data has another name there, add a --field for it. If not, add --allow-missing '${version.name}'.`
    })
  const unknown = versions.unknownFields
    .map(({ type, path }) => (type === undefined ? path : `${type}:${path}`))
    .filter(field => versions.selected.length > 0 && !allowed.includes(field))
    .map(
      field =>
        `${field} was not found in any version of the events. Check its spelling, and whether stored events have it under an earlier name. If it is expected to be missing, add --allow-missing '${field}'.`
    )
  const enums = [...constants]
    .filter(([, length]) => length >= CONSTANT_LENGTH_MIN)
    .map(
      ([field]) =>
        `${field} may be an enum, which the application cannot load if it is empty. Give it a replacement, as in --field '${field}="UNKNOWN"'. That can be null, or "" if it is text.`
    )
  const identifiers = [...identifierFields].map(
    field =>
      `${field} holds ${IDENTIFIER}, which the application or a later shred may depend on. Leave the field out. If nothing depends on it, give it a replacement, as in --field '${field}=null'.`
  )
  const subjects = [...subjectFields].map(
    field =>
      `${field} holds the subject of encrypted fields that stay, so shredding the subject would no longer reach them. Leave the field out, or mask those fields too.`
  )
  return [...gaps, ...unknown, ...enums, ...identifiers, ...subjects]
}

/** Returns a warning for each kind of place in which the data may remain. */
export function remainderWarnings({ search: { masking, remaining } }: Findings): string[] {
  const { remainingTags = [], remainingFields = [], keptFields = [], values } = masking ?? {}
  const [tags, fields, kept] = [[...remainingTags], [...remainingFields], [...keptFields]]
  const [identifiers, keys] = [[...(masking?.keptIdentifiers ?? [])], [...(masking?.keptKeys ?? [])]]
  const lookalikes = masking?.versions.lookalikes ?? []
  return [
    identifiers.length > 0 && `Each of these holds ${IDENTIFIER}, which stays:${list(identifiers)}`,
    keys.length > 0 &&
      `The names of the members of these objects stay. If one is a map with personal keys, replace it, as in --field '${keys[0]}={}':${list(keys)}`,
    lookalikes.length > 0 &&
      `These look like the addresses that are masked, and stay unless you add them with --field:${list(lookalikes)}`,
    kept.length > 0 &&
      `These may say which class an object has, so they stay unless you add them with --field:${list(kept)}`,
    masking?.isSampleIncomplete === true &&
      "Some of the context's other events could not be read, so a version with other names for the fields may have gone unnoticed.",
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
