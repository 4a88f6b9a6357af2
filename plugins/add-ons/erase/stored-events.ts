/** Selects events by their content, which a search does not return. Nothing here changes anything. */

import { responsesOf } from '../../../src/cli/commands/admin/grpc-connection.js'
import type { Progress } from '../../../src/cli/progress.js'
import { type Client, MyelinError, rpcs } from '../../../src/client/index.js'
import { formatList } from '../../../src/kernel/index.js'
import { READ, readEventContent } from '../../../src/wire/index.js'
import { type Field, fieldOf, type TypeAndRevision } from './fields.js'
import type { EncryptionRule } from './identifiers.js'
import { BLANK_TYPE, ErasedValues, literalsOf, type Masked, maskEvent } from './masking.js'
import type { Example } from './payload-mask.js'
import { type Match, Selection, type Subject } from './selection.js'
import { Versions } from './versions.js'

const TOKENS_PER_READ = 500
/** Limits the events whose tags are fetched concurrently. One by one, the round trips would make the read of the events time out. */
const TAG_BATCH = { eventsMax: 32, bytesMax: 4 * 1024 * 1024 }
/** Bounds the memory for the fields in which an erased value remains. */
const REMAINDERS_MAX = 100
/** The sample of a context's events has the newest ones, and windows that are spread evenly over the others. */
const SAMPLE = { newestEvents: 2500, windows: 10, windowEvents: 250, bytesMax: 64 * 1024 * 1024 }

type Tags = readonly { readonly key: string; readonly value: string }[]

/** What masking would do, apart from which events it changes. */
export class Masking {
  readonly values = new ErasedValues()
  /** The number of events that were selected, with or without a field. */
  selectedCount = 0
  /** The number of events that have each field. */
  readonly counts: Map<Field, number>
  readonly versions: Versions
  /** Whether some of the events that `versions` should have seen could not be read. */
  isSampleIncomplete = false
  readonly examples = new Map<Field, Example>()
  /** The length of the longest string that may be the constant of an enum, by `TYPE:PATH`. */
  readonly constants = new Map<string, number>()
  /** The `TYPE:PATH` of each string that stays, because it may be a type marker. */
  readonly keptFields = new Set<string>()
  /** Likewise for the paths and fields of the same names in `PayloadMask`. */
  readonly keptKeys = new Set<string>()
  readonly keptIdentifiers = new Set<string>()
  readonly identifierFields = new Set<string>()
  readonly subjectFields = new Set<string>()
  /** The tag values of the events that have a field. The snapshots of those entities may hold its value. */
  readonly tagValues = new Set<string>()
  /** Where an erased value would remain in the selected events: the keys of tags, and other fields. */
  readonly remainingTags = new Set<string>()
  readonly remainingFields = new Set<string>()
  /** The number of changed events that also have another value of the subject's tag. */
  sharedCount = 0

  constructor(
    readonly fields: readonly Field[],
    readonly subject: Subject | undefined,
    readonly rules: readonly EncryptionRule[]
  ) {
    this.counts = new Map(fields.map(field => [field, 0]))
    this.versions = new Versions(fields)
  }

  /** Records what masking does to an event of this type, whether it is stored or scheduled. */
  add({ type }: TypeAndRevision, { found, payload, exampleOf }: Masked): void {
    const { fields, examples, constants } = this
    this.versions.addKnown(found)
    for (const field of fields) {
      const example = examples.has(field) ? undefined : exampleOf(field)
      if (example !== undefined) examples.set(field, example)
    }
    for (const [path, { length }] of payload?.constants ?? []) {
      const field = `${type}:${path}`
      if (constants.has(field) || constants.size < REMAINDERS_MAX)
        constants.set(field, Math.max(length, constants.get(field) ?? 0))
    }
    if (payload === undefined) return
    const record = (to: Set<string>, paths: Iterable<string | Field>) => {
      for (const each of paths)
        if (to.size < REMAINDERS_MAX) to.add(`${type}:${typeof each === 'string' ? each : each.path}`)
    }
    record(this.keptFields, payload.keptPaths)
    record(this.keptKeys, payload.keptKeys)
    record(this.keptIdentifiers, payload.keptIdentifiers)
    record(this.identifierFields, payload.identifierFields)
    record(this.subjectFields, payload.subjectFields)
  }
}

/** Yields the events with these tokens, encoded as `Event`s of event.proto. Those that retention has deleted are left out. */
export async function* readEvents(
  client: Client,
  tokens: readonly number[],
  progress?: Progress,
  signal?: AbortSignal
) {
  for (let start = 0; start < tokens.length; start += TOKENS_PER_READ) {
    progress?.update(start, tokens.length)
    const request = { token: tokens.slice(start, start + TOKENS_PER_READ).map(token => ({ token })) }
    for await (const { token, content, isTagged } of client.call(rpcs.Erasure.ReadEvents, [request], {
      signal
    }))
      yield { token, event: content!.value, isTagged }
  }
}

/** Like `readEvents`, and adds what masking must keep. `tags` is undefined in a classic context. */
export async function* readForMasking(
  client: Client,
  tokens: readonly number[],
  rules: readonly EncryptionRule[],
  progress?: Progress,
  signal?: AbortSignal
) {
  let hasTags = true
  for await (const batch of inBatches(readEvents(client, tokens, progress, signal))) {
    const found: (Tags | undefined)[] = hasTags
      ? await Promise.all(batch.map(({ token }) => tagsOf(client, token)))
      : []
    hasTags = found[0] !== undefined
    for (const [i, { token, event }] of batch.entries()) {
      const tags = found[i]
      yield { token, event, tags, identity: { identifiers: tags?.map(({ value }) => value) ?? [], rules } }
    }
  }
}

async function* inBatches<Read extends { readonly event: Buffer }>(events: AsyncIterable<Read>) {
  const batch: Read[] = []
  let bytes = 0
  for await (const read of events) {
    batch.push(read)
    bytes += read.event.length
    if (batch.length < TAG_BATCH.eventsMax && bytes < TAG_BATCH.bytesMax) continue
    yield batch.splice(0)
    bytes = 0
  }
  if (batch.length > 0) yield batch
}

/** Selects the events with these tokens for erasing them as a whole. */
export async function selectWhole(
  client: Client,
  tokens: readonly number[],
  progress: Progress
): Promise<Selection> {
  const selection = new Selection()
  for await (const { token, event, isTagged } of readEvents(client, tokens, progress)) {
    const match = toMatch(token, event)
    selection.add({ ...match, transformable: !isTagged, isBlank: match.payloadType === BLANK_TYPE })
  }
  return selection
}

/** Selects those of the events that have one of the fields, and records in `masking` what they hold. */
export async function selectMasked(
  client: Client,
  tokens: readonly number[],
  masking: Masking,
  progress: Progress
): Promise<Selection> {
  const { fields, values, counts } = masking
  masking.selectedCount = tokens.length
  const selection = new Selection()
  for await (const { token, event, identity } of readForMasking(client, tokens, masking.rules, progress)) {
    const masked = maskEvent(event, fields, identity, values)
    const { payload } = READ.event(event).message!
    if (masked !== undefined && payload.type !== BLANK_TYPE) {
      masking.add(payload, masked)
      masking.versions.addSelected(payload, masked.found)
    }
    if (masked?.found.size === 0) continue
    for (const field of masked?.found ?? []) counts.set(field, counts.get(field)! + 1)
    const isBlank = masked?.event === undefined
    selection.add({ ...toMatch(token, event), transformable: masked !== undefined, isBlank })
  }
  // All values must be known first, because an event may hold the value of a later one.
  if (selection.tokens.length > 0 || !values.isEmpty)
    await inspectChanges(client, tokens, new Set(selection.tokens), masking, progress)
  return selection
}

/** Shows `masking` a sample of the context's events, because the selected ones may all be of versions that lack a field. */
export async function sampleVersions(client: Client, firstToken: number, masking: Masking): Promise<void> {
  const { newestEvents, windows, windowEvents, bytesMax } = SAMPLE
  if (masking.selectedCount === 0) return
  const head = await client.events.head()
  const newestFrom = Math.max(firstToken, head - newestEvents)
  const stride = Math.max(windowEvents, Math.floor((newestFrom - firstToken) / windows))
  const ranges = [{ from: newestFrom, to: head }]
  for (let from = firstToken; from < newestFrom && ranges.length <= windows; from += stride)
    ranges.push({ from, to: Math.min(from + windowEvents, newestFrom) })
  for (const { from, to } of ranges) {
    let bytesLeft = bytesMax / ranges.length
    const newestFirst = Array.from({ length: to - from }, (_, i) => to - 1 - i)
    try {
      for await (const { event } of readEvents(client, newestFirst)) {
        masking.versions.addOther(READ.event(event).message!.payload)
        bytesLeft -= event.length
        if (bytesLeft < 0) break
      }
    } catch (error) {
      // Somebody else's event that is offloaded or corrupt must not prevent the erasure.
      if (!(error instanceof MyelinError)) throw error
      masking.isSampleIncomplete = true
    }
  }
}

/** Finds where the values remain, and whom else the changes concern. Throws if an aggregate identifier stands for several entities. */
async function inspectChanges(
  client: Client,
  tokens: readonly number[],
  changed: ReadonlySet<number>,
  masking: Masking,
  progress: Progress
): Promise<void> {
  const { fields, subject, values, tagValues, remainingTags, remainingFields } = masking
  const subjectKeys = new Set<string>()
  for await (const { token, event, tags, identity } of readForMasking(
    client,
    tokens,
    masking.rules,
    progress
  )) {
    const masked = maskEvent(event, fields, identity)?.event ?? event
    const message = READ.event(masked).message!
    for (const { path, ...literal } of literalsOf(message, masked)) {
      if (!values.areInLiteral(literal) || remainingFields.size >= REMAINDERS_MAX) continue
      // The path is printed, so it ends before a name that is personal too.
      const end = path.findIndex(step => values.areIn(JSON.stringify(step)))
      remainingFields.add(fieldOf(message.payload.type, end < 0 ? path : path.slice(0, end)).text)
    }

    const { aggregateType, aggregateIdentifier } = readEventContent(event).event
    for (const { key, value } of tags ?? [{ key: aggregateType, value: aggregateIdentifier }]) {
      if (changed.has(token)) tagValues.add(value)
      if (values.areInIdentifier(value)) remainingTags.add(key)
      if (tags !== undefined && value === subject?.id) subjectKeys.add(key)
    }
    if (changed.has(token) && tags?.some(({ key, value }) => key === subject?.key && value !== subject.id))
      masking.sharedCount++
  }
  if (subject?.key === undefined && subjectKeys.size > 1)
    throw new Error(
      `Nothing was changed, because the identifier is a value of the tags ${formatList([...subjectKeys].sort())}, whose events may be about different people. Choose one with --tag`
    )
}

/** Returns an event's current tags, or undefined in a classic context. */
async function tagsOf(client: Client, sequence: number): Promise<Tags | undefined> {
  try {
    const [response] = await responsesOf(client.call(rpcs.DcbEventStore.GetTags, [{ sequence }]))
    return response!.tag.map(({ key, value }) => ({ key: key.toString(), value: value.toString() }))
  } catch (error) {
    if (error instanceof MyelinError && error.code === 'AXONIQ-2311') return undefined
    throw error
  }
}

function toMatch(token: number, stored: Buffer): Omit<Match, 'transformable' | 'isBlank'> {
  const { messageIdentifier, aggregateIdentifier, aggregateSequenceNumber, payload } =
    readEventContent(stored).event
  return {
    token,
    eventIdentifier: messageIdentifier,
    aggregateIdentifier,
    aggregateSequenceNumber,
    payloadType: payload?.type ?? '',
    payloadRevision: payload?.revision ?? ''
  }
}
