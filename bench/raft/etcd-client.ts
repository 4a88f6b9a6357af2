import { type ClientHttp2Session, connect, constants } from 'node:http2'
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire'

const PUT = '/etcdserverpb.KV/Put'
const STATUS = '/etcdserverpb.Maintenance/Status'
const FRAME_HEADER_BYTES = 5

/**
 * An etcd client that uses plain HTTP/2 instead of a gRPC library. It shares the machine with the servers, so a cheap client leaves more
 * CPU time for etcd.
 */
export class EtcdClient {
  readonly #session: ClientHttp2Session

  constructor(port: number) {
    this.#session = connect(`http://127.0.0.1:${port}`, { settings: { initialWindowSize: 1 << 20 } })
    // Each call reports its own errors.
    this.#session.on('error', () => {})
  }

  /** Sets a key. When `done` is called without an error, the value is replicated and durable. */
  put(key: Buffer, value: Buffer, done: (error?: Error) => void): void {
    const request = new BinaryWriter().uint32(10).bytes(key).uint32(18).bytes(value).finish()
    this.#call(PUT, request, error => done(error))
  }

  /** Returns the id of the responding member, and the id of the member that it considers the leader. */
  status(): Promise<{ readonly member: string; readonly leader: string }> {
    return new Promise((resolve, reject) => {
      this.#call(STATUS, new Uint8Array(0), (error, reply) => {
        if (error !== undefined) reject(error)
        else resolve(decodeStatus(reply!))
      })
    })
  }

  close(): void {
    this.#session.destroy()
  }

  #call(path: string, request: Uint8Array, done: (error?: Error, reply?: Buffer) => void): void {
    const call = this.#session.request(
      {
        [constants.HTTP2_HEADER_METHOD]: 'POST',
        [constants.HTTP2_HEADER_PATH]: path,
        [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc',
        [constants.HTTP2_HEADER_TE]: 'trailers'
      },
      { endStream: false }
    )
    let status = 'no response'
    const chunks: Buffer[] = []
    // A call that fails immediately has its status in the headers.
    call.on('response', headers => {
      status = String(headers['grpc-status'] ?? status)
    })
    call.on('trailers', trailers => {
      status = `${trailers['grpc-status']} ${trailers['grpc-message'] ?? ''}`.trim()
    })
    call.on('data', (chunk: Buffer) => chunks.push(chunk))
    call.on('error', () => {})
    call.on('close', () => {
      if (status === '0') done(undefined, Buffer.concat(chunks).subarray(FRAME_HEADER_BYTES))
      else done(new Error(`etcd call ${path} failed: ${status}`))
    })
    const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + request.length)
    frame[0] = 0
    frame.writeUInt32BE(request.length, 1)
    frame.set(request, FRAME_HEADER_BYTES)
    call.end(frame)
  }
}

/** Parses a StatusResponse. Field 1 is the header, whose field 2 is the member id, and field 4 is the leader id. */
function decodeStatus(reply: Buffer): { member: string; leader: string } {
  const reader = new BinaryReader(reply)
  let member = ''
  let leader = ''
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag()
    if (field === 1) member = decodeMember(reader.bytes())
    else if (field === 4) leader = String(reader.uint64())
    else reader.skip(type)
  }
  return { member, leader }
}

function decodeMember(header: Uint8Array): string {
  const reader = new BinaryReader(header)
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag()
    if (field === 2) return String(reader.uint64())
    reader.skip(type)
  }
  return ''
}
