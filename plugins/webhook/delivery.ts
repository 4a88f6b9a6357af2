import type { BatchHandler } from '../../src/plugin-api.js'
import type { Options } from './options.js'
import type { Receiver } from './receiver.js'

type Batch = Parameters<BatchHandler>[0]

/**
 * Returns a handler that sends each batch in one or more requests. If one fails, the handler throws, which puts the error into the status
 * of the stream. The client then repeats the batch, possibly with more events, and the handler continues with the request that failed.
 */
export function deliverTo(
  receiver: Receiver,
  context: string,
  { types, bodyBytesMax }: Options
): BatchHandler {
  const isWanted = ({ type }: Batch[number]) =>
    types.length === 0 ||
    types.some(wanted => (wanted.endsWith('*') ? type.startsWith(wanted.slice(0, -1)) : type === wanted))
  let progress: { signal: AbortSignal; accepted: number; pending?: Request | undefined } | undefined
  return async (batch, { signal }) => {
    // A new signal means that the stream was reopened or reset, so it may have moved backwards.
    if (progress?.signal !== signal) progress = { signal, accepted: -1 }
    const wanted = batch.filter(isWanted)
    for (;;) {
      const { accepted } = progress
      const remaining = wanted.filter(({ position }) => position > accepted)
      if (remaining.length === 0) return
      progress.pending ??= nextRequest(context, remaining, bodyBytesMax)
      await receiver.post(progress.pending.body, signal)
      progress = { signal, accepted: progress.pending.lastPosition }
    }
  }
}

interface Request {
  readonly body: Buffer
  readonly lastPosition: number
}

/** Takes as many events as fit, and at least one. */
function nextRequest(context: string, events: Batch, bytesMax: number): Request {
  const wrap = (items: string[]) => `{"context":${JSON.stringify(context)},"events":[${items.join(',')}]}`
  const items: string[] = []
  let bytes = Buffer.byteLength(wrap([]))
  for (const event of events) {
    const item = toJson(event)
    bytes += Buffer.byteLength(item) + (items.length > 0 ? ','.length : 0)
    if (bytes > bytesMax && items.length > 0) break
    items.push(item)
  }
  return { body: Buffer.from(wrap(items)), lastPosition: events[items.length - 1]!.position }
}

function toJson({ data, bytes, metadata, ...event }: Batch[number]): string {
  const { position, id, type, version, timestamp, aggregate, isReplay } = event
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
    metadata: Object.fromEntries(values)
  }
  // A JSON payload is copied as text, because parsing it would round 64-bit numbers.
  const payload =
    data === undefined || data === bytes ? `"dataBase64":"${bytes.toString('base64')}"` : `"data":${bytes}`
  return `${JSON.stringify(head).slice(0, -1)},${payload}}`
}
