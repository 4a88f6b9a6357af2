/** Finds and erases the copies of the selected data: snapshots of both kinds, and scheduled events. */
import { createHash } from 'node:crypto'
import { type AggregatePosition, type Client, MyelinError, rpcs } from '../../../../client/index.js'
import type { StoredItem } from '../../../../wire/generated/erasure.js'
import { type EventContent, type InterceptedMessage, READ, readEventContent } from '../../../../wire/index.js'
import type { Progress } from '../../../progress.js'
import { responsesOf } from '../grpc-connection.js'
import { BLANK_TYPE, blankEvent, fieldOf, type Literal, literalsOf, maskEvent } from './masking.js'
import type { Masking } from './stored-events.js'

const CONCURRENCY = 16
const NAMED_MAX = 100

/** Whose data is erased: the value of `--tag` with its key, or that of `--aggregate`. */
export interface Subject {
  readonly key: string | undefined
  readonly id: string
}

export interface CopySearch {
  readonly subject: Subject | undefined
  /** The lowest erased sequence number of each aggregate. */
  readonly aggregates: ReadonlyMap<string, number>
  /** Undefined if events are erased as a whole. */
  readonly masking: Masking | undefined
  readonly keepsSnapshots: boolean
  /** Whether retention has deleted events. Only then can a snapshot be more than a cache. */
  readonly hasLostEvents: boolean
}

export class Copies {
  /** By aggregate and sequence number. */
  readonly snapshots = new Map<string, AggregatePosition>()
  /** By the hash of the key. All snapshots of a key are deleted together. */
  readonly dcbSnapshots = new Map<string, StoredItem>()
  /** With their new content. */
  readonly scheduled: StoredItem[] = []
  /** Describes the first of the copies that may hold the data, but cannot be attributed to the subject. */
  readonly unattributed: string[] = []
  unattributedCount = 0
  /** False if the node is too old to list its scheduled events and DCB snapshots. */
  isComplete = true

  get snapshotCount(): number {
    return this.snapshots.size + this.dcbSnapshots.size
  }

  addSnapshot(snapshot: EventContent['event']): void {
    const { aggregateType: type, aggregateIdentifier: id, aggregateSequenceNumber: sequence } = snapshot
    this.snapshots.set(`${sequence} ${id}`, { type, id, sequence })
  }

  addUnattributed(description: string): void {
    if (++this.unattributedCount <= NAMED_MAX) this.unattributed.push(description)
  }
}

export async function findCopies(
  client: Client,
  search: CopySearch,
  progress: Progress,
  signal?: AbortSignal
): Promise<Copies> {
  const { subject, aggregates, masking, keepsSnapshots } = search
  const copies = new Copies()
  // The snapshots of an aggregate can outlive its events.
  const ranges = new Map([...aggregates, ...(subject === undefined ? [] : [[subject.id, 0] as const])])
  await forEachConcurrently(keepsSnapshots ? [] : [...ranges], progress, async ([id, initialSequence]) => {
    const request = { aggregateId: id, initialSequence, maxSequence: Number.MAX_SAFE_INTEGER }
    for await (const snapshot of client.call(rpcs.EventStore.ListAggregateSnapshots, [request], { signal }))
      copies.addSnapshot(snapshot)
  })

  const withSnapshots = !keepsSnapshots && masking?.values.isEmpty === false
  const request = { withSnapshots, withDcbSnapshots: !keepsSnapshots }
  try {
    for await (const item of client.call(rpcs.Erasure.ListCopies, [request], { signal }))
      INSPECTORS[item.content!.$case](item, search, copies)
  } catch (error) {
    if (!(error instanceof MyelinError && error.code === 'AXONIQ-1002')) throw error
    copies.isComplete = false
  }
  return copies
}

/** Aggregate snapshots cannot be deleted, so they are overwritten with blank ones, which the server never serves. */
export function eraseCopies(
  client: Client,
  copies: Copies,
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
  const actions = [
    ...copies.scheduled.map(item => () => send(UpdateScheduledEvent, item)),
    ...Array.from(copies.dcbSnapshots.values(), item => () => send(DeleteDcbSnapshots, item)),
    ...Array.from(copies.snapshots.values(), position => () => blank(position))
  ]
  return forEachConcurrently(actions, progress, action => action())
}

const INSPECTORS = { event: inspectScheduled, snapshot: inspectSnapshot, dcbSnapshot: inspectDcbSnapshot }

/** A scheduled event cannot be rebuilt, so it is changed only if it is certainly about the subject. */
function inspectScheduled(item: StoredItem, { subject, masking }: CopySearch, copies: Copies): void {
  const event = item.content!.value
  const message = READ.event(event).message!
  const { type } = message.payload
  if (type === BLANK_TYPE) return
  const literals = literalsOf(message)
  const holding = literals.filter(literal => masking?.values.areInLiteral(literal))
  const mentions = subject === undefined ? [] : literals.filter(literal => mayIdentify(literal, subject))
  const isAttributed = subject !== undefined && isAbout(subject, event, mentions, holding.length > 0)
  const masked =
    isAttributed &&
    (masking === undefined
      ? { event: blankEvent(event) }
      : maskEvent(event, [...masking.fields, ...holding.map(literal => fieldOf(type, literal))]))
  if (masked) {
    if (masked.event !== undefined)
      copies.scheduled.push({ ...item, content: { $case: 'event', value: masked.event } })
    return
  }
  const mayHaveField = masking === undefined || maskEvent(event, masking.fields)?.found.size !== 0
  if (holding.length > 0 || (mayHaveField && (isAttributed || mentions.length > 0)))
    copies.addUnattributed(`scheduled event ${item.scheduleToken} (${type})`)
}

/** A bare identifier is enough only together with an erased value. A tag's value is ambiguous under another name, such as `orderId`. */
function isAbout(
  { key, id }: Subject,
  event: Buffer,
  mentions: readonly Literal[],
  holdsValue: boolean
): boolean {
  const { aggregateType, aggregateIdentifier } = readEventContent(event).event
  const names = mentions.filter(({ value }) => value === id).map(({ path }) => stemOf(path.at(-1) ?? ''))
  return (
    (aggregateIdentifier === id && (key ?? aggregateType) === aggregateType) ||
    names.some(
      name => name === stemOf(key ?? 'aggregate') || (holdsValue && (key === undefined || name === ''))
    )
  )
}

function inspectSnapshot(
  { content }: StoredItem,
  { masking, hasLostEvents }: CopySearch,
  copies: Copies
): void {
  if (!holdsValue(READ.snapshot(content!.value).message!, masking)) return
  const snapshot = readEventContent(content!.value).event
  const { aggregateIdentifier: id, aggregateSequenceNumber: sequence } = snapshot
  if (copies.snapshots.has(`${sequence} ${id}`)) return
  if (masking!.tagValues.has(id) && !hasLostEvents) copies.addSnapshot(snapshot)
  else copies.addUnattributed(`snapshot ${sequence} of aggregate ${id}, whose events may hold it too`)
}

/** Only the hash of a key is stored. Axon Framework 5 builds the key from the snapshot's name, a zero byte and the entity's identifier. */
function inspectDcbSnapshot(
  item: StoredItem,
  { subject, masking, hasLostEvents }: CopySearch,
  copies: Copies
): void {
  const message = READ.dcbSnapshot(item.content!.value).message!
  const { type: name } = message.payload
  const hash = item.keyHash.toString('hex')
  const keys = subject === undefined ? [] : [`${name}\0${subject.id}`, subject.id]
  const isOwn = keys.some(key => createHash('sha256').update(key).digest('hex') === hash)
  const holds = holdsValue(message, masking)
  if (isOwn || (holds && !hasLostEvents)) copies.dcbSnapshots.set(hash, { ...item, content: undefined })
  else if (
    holds ||
    (!masking && subject && literalsOf(message).some(literal => mayIdentify(literal, subject)))
  )
    copies.addUnattributed(`DCB snapshot ${name}, whose key has the SHA-256 ${hash}`)
}

function holdsValue(message: InterceptedMessage, masking: Masking | undefined): boolean {
  return (
    masking?.values.isEmpty === false && literalsOf(message).some(each => masking.values.areInLiteral(each))
  )
}

/** A number counts only under a name such as `orderId`. A payload that is not JSON counts if it contains the identifier. */
function mayIdentify({ path, value, isString }: Literal, subject: Subject): boolean {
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
