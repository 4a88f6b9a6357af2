import { encodeInt64Fields, readRepeated, wrapMessage } from '../../../src/wire/index.js'
import { EXTRA_FIELDS_MAX } from '../../../src/wire/scan/validation.js'
import type { Variant } from './attack.js'

const EVENTS_MAX = 32_767
/** A tag's key or value of this length is hashed. */
const HASHED_LENGTH = 201
/** As many unknown fields as one event may have. */
const UNKNOWN_FIELDS = Buffer.alloc(2 * EXTRA_FIELDS_MAX, Buffer.from([15 << 3, 0]))

let lastId = 0
const newId = (length = 8) => (lastId++).toString(36).padEnd(length, '-')
const list = <T>(length: number, create: (index: number) => T) => Array.from({ length }, (_, i) => create(i))
const field = (number: number, ...parts: (Buffer | string)[]) =>
  wrapMessage(number, Buffer.concat(parts.map(part => Buffer.from(part))))
const metadata = (number: number, value: Buffer | string) =>
  Buffer.concat(list(9900, i => field(number, field(1, i.toString(36)), field(2, value))))

const classicEvent = (id: string, sequence = 0, rest: Buffer = Buffer.alloc(0)) =>
  Buffer.concat([field(2, id), encodeInt64Fields([sequence], 3), field(4, 'T'), rest])
const tag = (length: number) => field(2, field(1, newId(length)), field(2, newId(length)))
const taggedEvent = (tags: number, length = 4) => field(2, field(1), ...list(tags, () => tag(length)))
const criteria = (length: number) => Buffer.concat(list(9900, () => field(2, field(1, tag(length)))))

const CLASSIC: Readonly<Record<string, () => Buffer[]>> = {
  'most events of one aggregate': () => {
    const id = newId()
    return list(EVENTS_MAX, i => classicEvent(id, i))
  },
  'most aggregates': () => list(EVENTS_MAX, () => classicEvent(newId())),
  'most aggregate types': () => {
    const id = newId(HASHED_LENGTH)
    return list(EVENTS_MAX, i => classicEvent(id, i, field(4, newId(HASHED_LENGTH))))
  },
  'most long aggregate ids': () => list(EVENTS_MAX, () => classicEvent(newId(150))),
  'most metadata entries in total': () => {
    const entries = metadata(7, field(1, 'v'))
    return list(105, () => classicEvent(newId(), 0, entries))
  }
}
const TAGGED: Readonly<Record<string, () => Buffer[]>> = {
  'most events': () => [Buffer.concat(list(EVENTS_MAX, () => taggedEvent(6)))],
  'most tags': () => [Buffer.concat(list(200, () => taggedEvent(1000)))],
  'most hashed tags': () => list(38, () => taggedEvent(1000, HASHED_LENGTH)),
  'most metadata entries in total': () => Array<Buffer>(105).fill(field(2, field(1, metadata(6, 'v')))),
  'most unknown fields in total': () => [
    Buffer.concat(list(20_000, () => field(2, field(1), UNKNOWN_FIELDS)))
  ],
  'most hashed criteria': () => [field(1, criteria(HASHED_LENGTH)), taggedEvent(1)]
}

const keyed = (builders: typeof CLASSIC, convert: (message: Buffer) => Buffer[]) =>
  Object.fromEntries(
    Object.entries(builders).map(([name, build]) => [
      name,
      () => [field(4, newId()), ...build().flatMap(convert)]
    ])
  )
const splitEvents = (message: Buffer) =>
  message[0] === 10 ? [message] : readRepeated(message, 2).map(event => field(2, event))

const BUILDERS: Readonly<Record<string, typeof CLASSIC>> = {
  'event.EventStore/AppendEvent': CLASSIC,
  'event.EventStore/AppendEvent on DCB': CLASSIC,
  'event.dcb.DcbEventStore/Append': TAGGED,
  'myelin.Receipts/Append': keyed(CLASSIC, event => [field(3, event)]),
  'myelin.Receipts/Append on DCB': keyed(TAGGED, splitEvents),
  'myelin.States/Load': {
    'most states': () => [Buffer.concat(Array(1000).fill(field(1, field(3, 'key'))))],
    'most hashed criteria': () => [field(1, criteria(HASHED_LENGTH))]
  },
  'event.dcb.DcbEventStore/Source': { 'most hashed criteria': () => [criteria(HASHED_LENGTH)] }
}

/** Returns the messages of calls that reach the limits of a whole transaction or query. A change to a single field does not reach those. */
export function largeTransactions(target: string): Variant<Buffer[]>[] {
  return Object.entries(BUILDERS[target] ?? {}).map(([name, build]) => ({ name, build }))
}
