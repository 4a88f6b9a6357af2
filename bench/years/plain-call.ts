import { once } from 'node:events'
import type { ClientHttp2Session } from 'node:http2'

const SERVICE = '/io.axoniq.axonserver.grpc.event.EventStore'
const PREFIX_BYTES = 5

/** Adds the gRPC length prefix to a message. */
export function framed(message: Buffer): Buffer {
  const frame = Buffer.concat([Buffer.alloc(PREFIX_BYTES), message])
  frame.writeUInt32BE(message.length, 1)
  return frame
}

/**
 * Calls an event store method with framed messages, and returns the number of response messages. Throws unless the status is OK. Uses plain
 * HTTP/2, because for millions of events a gRPC library would take several times as long as the server.
 */
export async function plainCall(session: ClientHttp2Session, method: string, body: Buffer): Promise<number> {
  const call = session.request({
    ':method': 'POST',
    ':path': `${SERVICE}/${method}`,
    'content-type': 'application/grpc',
    te: 'trailers'
  })
  const headers: Record<string, unknown> = {}
  const chunks: Buffer[] = []
  for (const name of ['response', 'trailers']) call.on(name, fields => Object.assign(headers, fields))
  call.on('data', (chunk: Buffer) => chunks.push(chunk))
  await once(call.end(body), 'close')
  if (headers['grpc-status'] !== '0') throw new Error(`${method} failed: ${headers['grpc-message']}`)
  const response = Buffer.concat(chunks)
  let messages = 0
  for (let at = 0; at < response.length; at += PREFIX_BYTES + response.readUInt32BE(at + 1)) messages++
  return messages
}
