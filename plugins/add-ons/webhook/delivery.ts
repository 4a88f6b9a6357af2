import type { BatchHandler } from '../../../src/plugin-api.js'
import { isJson } from './is-json.js'
import type { Options } from './options.js'
import { type Receiver, RefusedError } from './receiver.js'

type Batch = Parameters<BatchHandler>[0]
type Memory = Parameters<BatchHandler>[1]['memory']

/** An outage can look like a limit on the size, so a lowered limit doubles after so many accepted requests. */
const REQUESTS_UNTIL_GROWTH = 100

/** The receiver has refused a request with a single event. `refusals` counts its attempts, except timeouts and broken connections. */
export class EventRefusedError extends Error {
  constructor(
    message: string,
    readonly position: number,
    readonly refusals: number
  ) {
    super(message)
  }
}

interface Progress {
  readonly signal: AbortSignal
  /** The position of the last event that the receiver has accepted. */
  accepted: number
  /** The last positions of the requests that are still to be sent or repeated, the next one on top. Each split adds one. */
  readonly ends: number[]
  /** The events to send. They outlast a failed batch, so that a request is repeated unchanged although the client halves the batch. */
  unsent: Batch
  refusal?: EventRefusedError
  /** The length of the latest batch for which `refusal` was thrown. A shorter one means that the client is narrowing it down. */
  refusedLength: number
}

/**
 * Returns a handler that sends each batch in one or more requests, and halves a request that the receiver refuses. If a request fails
 * otherwise, or has only one event, the handler throws, which puts the error into the status of the stream. The client then repeats the
 * batch in halves, and the handler continues with the request that failed.
 */
export function deliverTo(
  receiver: Receiver,
  context: string,
  { types, bodyBytesMax }: Pick<Options, 'types' | 'bodyBytesMax'>
): BatchHandler {
  const isWanted = ({ type }: Batch[number]) =>
    types.length === 0 ||
    types.some(wanted => (wanted.endsWith('*') ? type.startsWith(wanted.slice(0, -1)) : type === wanted))
  let bytesMax = bodyBytesMax
  let acceptedInARow = 0

  async function sendNext(remaining: Batch, progress: Progress, memory: Memory): Promise<void> {
    const { ends, signal } = progress
    const end = ends.at(-1) ?? Number.POSITIVE_INFINITY
    const candidates = remaining.filter(({ position }) => position <= end)
    const { body, events } = nextRequest(context, candidates, bytesMax)
    const { position, id, type } = events.at(-1)!
    if (position !== end) ends.push(position)
    memory?.charge(body.length)
    try {
      await receiver.post(body, signal, { canSplit: events.length > 1 })
      progress.accepted = ends.pop()!
      if (++acceptedInARow % REQUESTS_UNTIL_GROWTH === 0) bytesMax = Math.min(2 * bytesMax, bodyBytesMax)
    } catch (error) {
      acceptedInARow = 0
      if (!(error instanceof RefusedError)) throw error
      if (events.length === 1) {
        // Even a single event was refused, so the earlier refusals say nothing about a limit on the size.
        bytesMax = bodyBytesMax
        const subject = error.mayBeOutage ? 'Unless every request fails, the event' : 'The event'
        const before = progress.refusal?.position === position ? progress.refusal.refusals : 0
        progress.refusal = new EventRefusedError(
          `${error.message}. ${subject} at position ${position} blocks the rest: ${type}, id ${id}`,
          position,
          before + Number(error.reason === 'content' || !error.mayBeOutage)
        )
        progress.refusedLength = Number.POSITIVE_INFINITY
        return
      }
      if (error.reason === 'size') bytesMax = body.length / 2
      ends.push(events[Math.ceil(events.length / 2) - 1]!.position)
    } finally {
      memory?.release(body.length)
    }
  }

  let progress: Progress | undefined
  return async (batch, { signal, memory }) => {
    const { position: last, isRetry } = batch.at(-1)!
    // A new signal means that the stream was reopened or reset, or has skipped an event.
    if (progress?.signal !== signal || isRetry) {
      progress = { signal, accepted: -1, ends: [], unsent: [], refusedLength: 0 }
      receiver.resetBackoff()
    }
    const current = progress
    if (last > (current.unsent.at(-1)?.position ?? -1)) current.unsent = batch.filter(isWanted)
    for (;;) {
      current.unsent = current.unsent.filter(({ position }) => position > current.accepted)
      if (!current.unsent.some(({ position }) => position <= last)) return
      if (batch.length < current.refusedLength) {
        // The refused event is known, so the client can narrow down its batch without further requests.
        current.refusedLength = batch.length
        throw current.refusal
      }
      current.refusedLength = 0
      await sendNext(current.unsent, current, memory)
    }
  }
}

/** Takes as many events as fit, and at least one. */
function nextRequest(context: string, events: Batch, bytesMax: number): { body: Buffer; events: Batch } {
  const wrap = (items: string[]) => `{"context":${JSON.stringify(context)},"events":[${items.join(',')}]}`
  const items: string[] = []
  let bytes = Buffer.byteLength(wrap([]))
  for (const event of events) {
    const item = toJson(event)
    bytes += Buffer.byteLength(item) + (items.length > 0 ? ','.length : 0)
    if (bytes > bytesMax && items.length > 0) break
    items.push(item)
  }
  return { body: Buffer.from(wrap(items)), events: events.slice(0, items.length) }
}

/** Never reads `event.data`, which would parse the payload. */
function toJson(event: Batch[number]): string {
  const { position, id, type, version, timestamp, aggregate, isReplay, isRetry, bytes, metadata } = event
  const values = Object.entries(metadata).map(([key, value]) => {
    if (value instanceof Uint8Array) return [key, { base64: Buffer.from(value).toString('base64') }]
    return [key, typeof value === 'number' && !Number.isFinite(value) ? String(value) : value]
  })
  const head = {
    position,
    id,
    type,
    version,
    timestamp,
    aggregate,
    isReplay,
    isRetry,
    metadata: Object.fromEntries(values)
  }
  // A JSON payload is copied as text, because parsing it would round 64-bit numbers.
  const payload = isJson(bytes) ? `"data":${bytes}` : `"dataBase64":"${bytes.toString('base64')}"`
  return `${JSON.stringify(head).slice(0, -1)},${payload}}`
}
