/** Finds and erases the copies of the selected data: snapshots of both kinds, and scheduled events. */
import { createHash } from 'node:crypto'
import { responsesOf } from '../../../src/cli/commands/admin/grpc-connection.js'
import type { Progress } from '../../../src/cli/progress.js'
import {
  type AggregatePosition,
  type Client,
  MyelinError,
  Rejection,
  rpcs
} from '../../../src/client/index.js'
import type { StoredItem } from '../../../src/wire/generated/erasure.js'
import {
  type EventContent,
  type InterceptedMessage,
  READ,
  readEventContent
} from '../../../src/wire/index.js'
import { type Field, fieldOf } from './fields.js'
import {
  BLANK_TYPE,
  blankEvent,
  ErasedValues,
  isEncrypted,
  literalsOf,
  maskEvent,
  someLiteral
} from './masking.js'
import type { Literal } from './payload.js'
import type { Subject } from './selection.js'
import type { Masking } from './stored-events.js'

const CONCURRENCY = 16
/** Why the server may leave a scheduled event as it is, by error code. */
const UPDATE_FAILURES: Record<string, string> = {
  'AXONIQ-2610': 'published, replaced or cancelled in the meantime',
  'AXONIQ-3004': 'a plugin has refused its new content'
}

export interface CopySearch {
  readonly subject: Subject | undefined
  /** The lowest erased sequence number of each aggregate. */
  readonly aggregates: ReadonlyMap<string, number>
  /** Undefined if events are erased as a whole. */
  readonly masking: Masking | undefined
  readonly keepsSnapshots: boolean
  /** Whether a scheduled event is changed only if it has the subject's tag, because the caller may change no others. */
  readonly requiresTag?: boolean
  /** Whether retention has deleted events. Only then can a snapshot be more than a cache. */
  readonly hasLostEvents: boolean
  /** Collects the descriptions of the copies that may hold the data, but stay as they are. */
  readonly remaining: Set<string>
  /** Accounts for the memory of a scheduled event's new content. */
  hold?(bytes: number): void
}

export class Copies {
  /** By aggregate and sequence number. */
  readonly snapshots = new Map<string, AggregatePosition>()
  /** By the hash of the key. All snapshots of a key are deleted together. */
  readonly dcbSnapshots = new Map<string, StoredItem>()
  /** With their new content. */
  readonly scheduled: StoredItem[] = []
  /** Those of `scheduled` that the server has left as they were. */
  readonly unchanged = new Set<StoredItem>()

  get snapshotCount(): number {
    return this.snapshots.size + this.dcbSnapshots.size
  }
}

export async function findCopies(
  client: Client,
  search: CopySearch,
  progress: Progress,
  signal?: AbortSignal
): Promise<Copies> {
  const { subject, aggregates, masking } = search
  const copies = new Copies()
  // The snapshots of an aggregate can outlive its events.
  const ranges = new Map([...aggregates, ...(subject === undefined ? [] : [[subject.id, 0] as const])])
  await forEachConcurrently([...ranges], progress, async ([id, initialSequence]) => {
    const request = { aggregateId: id, initialSequence, maxSequence: Number.MAX_SAFE_INTEGER }
    for await (const snapshot of client.call(rpcs.EventStore.ListAggregateSnapshots, [request], { signal }))
      addSnapshot(snapshot, search, copies)
  })

  const request = { withSnapshots: masking?.values.isEmpty === false, withDcbSnapshots: true }
  for await (const item of client.call(rpcs.Erasure.ListCopies, [request], { signal }))
    INSPECTORS[item.content!.$case](item, search, copies)
  return copies
}

/** Aggregate snapshots cannot be deleted, so they are overwritten with blank ones, which the server never serves. */
export function eraseCopies(
  client: Client,
  copies: Copies,
  { remaining }: CopySearch,
  progress: Progress,
  signal: AbortSignal
): Promise<void> {
  const { UpdateScheduledEvent, DeleteDcbSnapshots } = rpcs.Erasure
  const blank = ({ type, id, sequence }: AggregatePosition) =>
    client.events.saveSnapshot(
      { type: BLANK_TYPE, aggregate: { type: type || BLANK_TYPE, id, sequence } },
      { signal }
    )
  const send = (rpc: typeof UpdateScheduledEvent, item: StoredItem) =>
    responsesOf(client.call(rpc, [item], { signal }))
  const update = (item: StoredItem) =>
    send(UpdateScheduledEvent, item).catch((error: unknown) => {
      const reason =
        error instanceof MyelinError
          ? UPDATE_FAILURES[error instanceof Rejection ? 'AXONIQ-3004' : error.code]
          : undefined
      if (reason === undefined) throw error
      copies.unchanged.add(item)
      remaining.add(`scheduled event ${item.scheduleToken} (${reason})`)
    })
  const actions = [
    ...copies.scheduled.map(item => () => update(item)),
    ...Array.from(copies.dcbSnapshots.values(), item => () => send(DeleteDcbSnapshots, item)),
    ...Array.from(copies.snapshots.values(), position => () => blank(position))
  ]
  return forEachConcurrently(actions, progress, action => action())
}

const INSPECTORS = { event: inspectScheduled, snapshot: inspectSnapshot, dcbSnapshot: inspectDcbSnapshot }

/** A scheduled event cannot be rebuilt, so it is changed only if it is certainly about the subject. */
function inspectScheduled(item: StoredItem, search: CopySearch, copies: Copies): void {
  const { subject, masking, remaining } = search
  const original = item.content!.value
  const { payload } = READ.event(original).message!
  const { type } = payload
  if (type === BLANK_TYPE) return
  const literalsIn = (event: Buffer) => literalsOf(READ.event(event).message!, event)
  const literals = literalsIn(original)
  const isTagged = subject !== undefined && hasTag(item, subject)
  const isInferred = subject !== undefined && !isTagged && isAbout(subject, original, literals, masking)
  const isAttributed = isTagged || (isInferred && !search.requiresTag)
  const copied = literals.filter(each => masking?.values.isOne(each)).map(each => fieldOf(type, each.path))
  // Decisions may depend on an event with tags, so it is never blanked.
  const identity = {
    identifiers: item.tag.map(tag => tag.slice(tag.indexOf('=') + 1)),
    rules: masking?.rules ?? []
  }
  const masked =
    isAttributed && masking ? maskEvent(original, [...masking.fields, ...copied], identity) : undefined
  const erased = masking ? masked : isAttributed && item.tag.length === 0 && { event: blankEvent(original) }
  if (masked !== undefined) masking!.add(payload, masked)
  const event = erased ? erased.event : undefined
  if (event !== undefined) {
    search.hold?.(event.length)
    copies.scheduled.push({ ...item, tag: [], content: { $case: 'event', value: event } })
  }

  const mayBeSubjects = isAttributed || literals.some(each => mayIdentify(each, subject))
  const mayHaveField = () => !masking || maskEvent(original, withoutReplacements(masking))?.found.size !== 0
  // The key and the tag values stay.
  const identifiers = [item.scheduleToken, ...item.tag].flatMap(text => /[:=](.*)/s.exec(text)?.[1] ?? [])
  if (
    (isInferred && !isAttributed) ||
    identifiers.some(value => masking?.values.areInIdentifier(value)) ||
    holdsValue(event === undefined ? literals : literalsIn(event), masking) ||
    (!erased && (isOpaque(READ.event(original).message!, search) || (mayBeSubjects && mayHaveField())))
  )
    remaining.add(`scheduled event ${item.scheduleToken} (${type})`)
}

/** The aggregate of a classic event counts as its tag. */
function hasTag({ tag, content }: StoredItem, { key, id }: Subject): boolean {
  if (tag.includes(`${key}=${id}`)) return true
  const { aggregateType, aggregateIdentifier } = readEventContent(content!.value).event
  return aggregateIdentifier === id && (key ?? aggregateType) === aggregateType
}

/**
 * Only members at the top count, because a nested one may refer to somebody whom the event is not about. One that is named after the tag
 * decides. A bare identifier may as well be an order's, so it is enough only if the event holds the subject's values and no others.
 */
function isAbout(
  { key, id }: Subject,
  event: Buffer,
  literals: readonly Literal[],
  masking?: Masking
): boolean {
  const members = literals.filter(({ path, isName }) => path.length === 1 && !isName)
  const named = members.filter(({ path }) => stemOf(path[0]!) === stemOf(key ?? 'aggregate'))
  if (named.length > 0) return named.every(({ value }) => value === id)
  const isBare = (each: Literal) =>
    mayIdentify(each, { key, id }) && (key === undefined || stemOf(each.path[0]!) === '')
  if (!masking || !members.some(isBare) || !holdsValue(literals, masking)) return false
  const removed = new ErasedValues()
  maskEvent(event, withoutReplacements(masking), { identifiers: [id], rules: masking.rules }, removed)
  return masking.values.includesAll(removed)
}

/** A replacement of the wrong JSON type is an error, which somebody else's event must not cause. */
function withoutReplacements({ fields }: Masking): Field[] {
  return fields.map(field => ({ ...field, replacement: undefined }))
}

function inspectSnapshot({ content }: StoredItem, search: CopySearch, copies: Copies): void {
  const { masking, remaining } = search
  const message = READ.snapshot(content!.value).message!
  const snapshot = readEventContent(content!.value).event
  const { aggregateIdentifier: id, aggregateSequenceNumber: sequence } = snapshot
  if (copies.snapshots.has(`${sequence} ${id}`) || remaining.has(describeSnapshot(snapshot))) return
  if (!isEncrypted(message) && !snapshotHoldsValue(message, masking, content!.value)) return
  if (masking!.tagValues.has(id)) addSnapshot(snapshot, search, copies)
  else remaining.add(`${describeSnapshot(snapshot)}, whose events may hold it too`)
}

/** A snapshot that may be more than a cache is erased only if it is the subject's, or if its own events are erased as a whole. */
function addSnapshot(snapshot: EventContent['event'], search: CopySearch, copies: Copies): void {
  const { subject, masking, keepsSnapshots, hasLostEvents, remaining } = search
  const { aggregateType: type, aggregateIdentifier: id, aggregateSequenceNumber: sequence } = snapshot
  const isOwn = subject === undefined ? !masking : id === subject.id && (subject.key ?? type) === type
  if (keepsSnapshots || (hasLostEvents && !isOwn)) remaining.add(describeSnapshot(snapshot))
  else copies.snapshots.set(`${sequence} ${id}`, { type, id, sequence })
}

function describeSnapshot({ aggregateIdentifier, aggregateSequenceNumber }: EventContent['event']): string {
  return `snapshot ${aggregateSequenceNumber} of aggregate ${aggregateIdentifier}`
}

/**
 * Only the hash of a key is stored. Axon Framework 5 builds the key from the snapshot's name, a zero byte and the entity's identifier, so it
 * does not tell customer 7 from order 7.
 */
function inspectDcbSnapshot(item: StoredItem, search: CopySearch, copies: Copies): void {
  const { subject, masking, keepsSnapshots, hasLostEvents, remaining } = search
  const message = READ.dcbSnapshot(item.content!.value).message!
  const { type: name } = message.payload
  const hash = item.keyHash.toString('hex')
  const keys = subject === undefined ? [] : [`${name}\0${subject.id}`, subject.id]
  const hasId = keys.some(key => createHash('sha256').update(key).digest('hex') === hash)
  const holds = snapshotHoldsValue(message, masking)
  const isErased = hasLostEvents ? hasId && (holds || subject!.key === undefined) : hasId || holds
  const mentions = !masking && someLiteral(message, each => mayIdentify(each, subject))
  if (isErased && !keepsSnapshots) copies.dcbSnapshots.set(hash, { ...item, content: undefined })
  else if (hasId || holds || mentions || isOpaque(message, search))
    remaining.add(`DCB snapshot ${name}, whose key has the SHA-256 ${hash}`)
}

function holdsValue(literals: readonly Literal[], masking: Masking | undefined): boolean {
  return masking?.values.isEmpty === false && literals.some(each => masking.values.areInLiteral(each))
}

function snapshotHoldsValue(
  snapshot: InterceptedMessage,
  masking: Masking | undefined,
  event?: Buffer
): boolean {
  return (
    masking?.values.isEmpty === false &&
    someLiteral(snapshot, each => masking.values.areInLiteral(each), event)
  )
}

/** Returns whether a copy cannot be searched, or there is nothing to search it for. */
function isOpaque(message: InterceptedMessage, { subject, masking }: CopySearch): boolean {
  return isEncrypted(message) || (subject === undefined && masking === undefined)
}

/** A number counts only under a name such as `orderId`. A payload that cannot be parsed counts if it contains the identifier. */
function mayIdentify({ path, value, isString }: Literal, subject: Subject | undefined): boolean {
  if (subject === undefined) return false
  if (path.length === 0) return value.includes(subject.id)
  const name = `${path.at(-1)}`
  return value === subject.id && (isString || /id$/i.test(name) || name === subject.key)
}

/** Returns `customer` for `customerId` and `customer_id`. */
function stemOf(name: string | number): string {
  return `${name}`.toLowerCase().replace(/[_-]?(id|identifier)$/, '')
}

async function forEachConcurrently<Item>(
  items: readonly Item[],
  progress: Progress,
  action: (item: Item) => Promise<unknown>
): Promise<void> {
  for (let start = 0; start < items.length; start += CONCURRENCY) {
    progress.update(start, items.length)
    await Promise.all(items.slice(start, start + CONCURRENCY).map(action))
  }
}
