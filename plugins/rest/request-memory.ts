import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import type { ContentHolder, Owner, Reservation, Scheduler, SharedResource } from '../../src/kernel/index.js'
import { ownerOf, unauthenticatedOwner } from '../../src/wire/index.js'
import { type IncomingRequest, requestedContextName } from './incoming-request.js'

/** Estimated memory of a request in progress, excluding its headers and body. */
const REQUEST_BYTES = 16 * 1024
/** Estimated memory of one parsed JSON value, excluding its characters. A body may be parsed twice. */
const JSON_VALUE_BYTES = 128
/** Estimated memory of a member or an item of a response, excluding its value. */
const SLOT_BYTES = 16
const ESTIMATE_DEPTH_MAX = 6
/** A chunk of a streamed body waits in at most this many places: its generator, the readable stream, and the response. */
const STREAM_STAGES = 3

/** Opens the reservation of a request. It closes when the response has been sent. Evicting it closes the connection. */
export function reserveForRequest(
  resource: SharedResource,
  socket: Socket,
  response: ServerResponse
): Reservation {
  const memory = resource.reserve(ownerOfConnection(socket))
  memory.charge(response.req.rawHeaders.reduce((bytes, { length }) => bytes + length, REQUEST_BYTES))
  memory.onEvict(() => socket.destroy())
  const close = () => {
    socket.off('close', close)
    memory.close()
  }
  response.once('close', close)
  // The response to a pipelined request emits no `close` event if the connection is lost while it is still queued.
  socket.setMaxListeners(0).once('close', close)
  if (socket.destroyed) close()
  return memory
}

/**
 * Keeps a request's memory charged to its owner if the caller disconnects, until the returned function is called. A handler that waits in a
 * queue holds the request whether or not anyone still waits for the response.
 */
export function chargeAfterDisconnect(memory: Reservation, disconnected: AbortSignal): () => void {
  const bytes = memory.amount
  let kept: Reservation | undefined
  const keep = () => {
    kept = memory.fork()
    kept.charge(bytes)
  }
  disconnected.addEventListener('abort', keep)
  return () => {
    disconnected.removeEventListener('abort', keep)
    kept?.close()
  }
}

/** Returns the holder of a response that has events or snapshots. Discarding it closes the connection. */
export function responseHolder(response: ServerResponse): ContentHolder {
  let drains = 0
  response.on('drain', () => drains++)
  return {
    *whileHolding() {
      const endDrains = drains + STREAM_STAGES
      const isStreamBehind = () => response.writableNeedDrain && drains < endDrains
      while (!response.closed && (!response.headersSent || response.writableEnded || isStreamBehind())) yield
    },
    discard: () => response.destroy()
  }
}

/** Returns the owner of a connection's memory before a request has been authorized. */
export function ownerOfConnection(socket: Socket): Owner {
  return unauthenticatedOwner(`${socket.remoteAddress}:${socket.remotePort}`)
}

/** Returns the owner of an authorized request. The context counts only if the route has checked the caller's permission in it. */
export function ownerOfRequest(request: IncomingRequest): Owner {
  const { route, rights, memory } = request
  const isGeneral =
    route === undefined ||
    route.anyContext ||
    route.adminContext ||
    ['OPEN', 'AUTHENTICATED'].includes(route.operation)
  return ownerOf(isGeneral ? undefined : requestedContextName(request), rights, memory.owner.client)
}

/** Estimates the memory that a JSON text occupies once it is parsed. Each value but the first follows a bracket, a comma or a colon. */
export function estimateParsedBytes(text: string): number {
  let values = 0
  for (let i = 0; i < text.length; i++) {
    const character = text[i]
    if (character === ',' || character === ':' || character === '[') values++
  }
  return 2 * text.length + values * JSON_VALUE_BYTES
}

/** Estimates the memory of a response that is yet to be encoded. The first item of a list stands for all, so this takes next to no time. */
export function estimateValueBytes(value: unknown, depth = 0): number {
  if (typeof value === 'string') return value.length
  if (typeof value !== 'object' || value === null || depth === ESTIMATE_DEPTH_MAX) return 0
  if (ArrayBuffer.isView(value)) return value.byteLength
  if (Array.isArray(value)) return value.length * (SLOT_BYTES + estimateValueBytes(value[0], depth + 1))
  let bytes = 0
  for (const member of Object.values(value)) bytes += SLOT_BYTES + estimateValueBytes(member, depth + 1)
  return bytes
}

/** Returns a stream of the chunks that charges `memory` for as long as they have not been sent. The chunks are produced in turns. */
export function chargedStream(
  chunks: AsyncIterable<string | Buffer>,
  response: ServerResponse,
  memory: Reservation,
  scheduler: Scheduler
): Readable {
  let chargedBytes = 0
  let lastChunkBytes = 0
  const update = (queuedBytes: number) => {
    const bytes = response.writableLength + queuedBytes
    memory.charge(bytes - chargedBytes)
    chargedBytes = bytes
  }
  async function* charged() {
    for await (const chunk of chunks) {
      lastChunkBytes = Buffer.byteLength(chunk)
      update(lastChunkBytes)
      yield chunk
      if (scheduler.isSpent) await scheduler.nextTurn(memory.owner)
    }
  }
  const stream = Readable.from(charged(), { highWaterMark: 1 })
  response.on('drain', () => update(stream.readableLength * lastChunkBytes))
  return stream
}
