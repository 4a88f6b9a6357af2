import http2, { type ClientHttp2Session, type ClientHttp2Stream, type OutgoingHttpHeaders } from 'node:http2'
import { connect as connectTcp, type Socket } from 'node:net'
import type { Test } from 'tap'
import { type Contributions, GrpcPort, type GrpcPortOptions } from '../../../plugins/grpc/grpc-port.js'
import { AdmissionControl, silentLogger, systemClock, systemScheduler } from '../../../src/kernel/index.js'
import type { GrpcMethod, StreamCall, StreamListener } from '../../../src/wire/grpc/index.js'
import { testTransport } from '../../support/transport.js'

export const defaults = {
  transport: testTransport,
  port: 0,
  host: '127.0.0.1',
  clock: systemClock,
  scheduler: systemScheduler,
  log: silentLogger,
  keepAliveMs: 0,
  keepAliveTimeoutMs: 5000,
  messageBytesMax: 4 * 1024 * 1024,
  streamBufferBytes: 256 * 1024,
  connectionsMax: 1000,
  drainMs: 200
}

type PortOptions = Partial<GrpcPortOptions> & Pick<Contributions, 'gate' | 'access'>

/** Opens a port that serves these methods. A method without an operation is open to every authenticated caller. */
export async function openPort(methods: readonly GrpcMethod[], options: PortOptions = {}): Promise<GrpcPort> {
  const server = new GrpcPort({ ...defaults, admission: new AdmissionControl(), ...options })
  const declared = methods.map((method): GrpcMethod => ({ operation: 'AUTHENTICATED', ...method }))
  await server.open({ services: [{ methods: declared }], gate: options.gate, access: options.access })
  return server
}

/** Like `openPort`, and closes the port when the test ends. */
export async function serve(
  t: Test,
  methods: readonly GrpcMethod[],
  options?: PortOptions
): Promise<GrpcPort> {
  const server = await openPort(methods, options)
  t.teardown(() => server.close())
  return server
}

/** What a stream's listener received, in order. */
export interface Recorded {
  readonly call: StreamCall
  readonly messages: Buffer[]
  readonly events: string[]
}

/** A streaming method that records its calls. */
export function recorder(
  path: string,
  kind: 'clientStream' | 'serverStream' | 'bidiStream',
  react: (recorded: Recorded) => Partial<StreamListener> = () => ({})
): { method: GrpcMethod; calls: Recorded[] } {
  const calls: Recorded[] = []
  const open = (call: StreamCall): StreamListener => {
    const recorded: Recorded = { call, messages: [], events: [] }
    const reaction = react(recorded)
    calls.push(recorded)
    return {
      onMessage(message) {
        recorded.messages.push(message)
        reaction.onMessage?.(message)
      },
      onHalfClose() {
        recorded.events.push('halfClose')
        reaction.onHalfClose?.()
      },
      onCancel() {
        recorded.events.push('cancel')
        reaction.onCancel?.()
      },
      onDrain() {
        recorded.events.push('drain')
        reaction.onDrain?.()
      }
    }
  }
  return { method: { kind, path, open }, calls }
}

export interface Connection {
  readonly session: ClientHttp2Session
  readonly socket: Socket
}

export function connect(t: Test, port: number): ClientHttp2Session {
  return connectWithSocket(t, port).session
}

/** Also returns the socket, so that a test can break the connection. */
export function connectWithSocket(t: Test, port: number): Connection {
  const socket = connectTcp(port, '127.0.0.1')
  const session = http2.connect(`http://127.0.0.1:${port}`, { createConnection: () => socket })
  socket.on('error', () => {})
  session.on('error', () => {})
  t.teardown(() => session.destroy())
  return { session, socket }
}

export function request(
  session: ClientHttp2Session,
  path: string,
  headers: OutgoingHttpHeaders = {}
): ClientHttp2Stream {
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
    ...headers
  })
  stream.on('error', () => {})
  return stream
}

export function frame(message: Buffer, flag = 0): Buffer {
  const prefix = Buffer.alloc(5)
  prefix[0] = flag
  prefix.writeUInt32BE(message.length, 1)
  return Buffer.concat([prefix, message])
}

export interface RawResponse {
  readonly status: string | undefined
  readonly text: string | undefined
  readonly errorCode: string | undefined
  readonly messages: readonly Buffer[]
  readonly resetCode: number
}

/** Resolves with the complete response once the stream has closed. */
export function readResponse(stream: ClientHttp2Stream): Promise<RawResponse> {
  return new Promise(resolve => {
    const chunks: Buffer[] = []
    let fields: Record<string, unknown> = {}
    const note = (headers: Record<string, unknown>): void => {
      fields = { ...fields, ...headers }
    }
    stream.on('response', note)
    stream.on('trailers', note)
    stream.on('data', (chunk: Buffer) => chunks.push(chunk))
    stream.on('close', () => {
      const text = fields['grpc-message']
      resolve({
        status: fields['grpc-status'] as string | undefined,
        text: text === undefined ? undefined : decodeURI(String(text)),
        errorCode: fields['axoniq-errorcode'] as string | undefined,
        messages: splitMessages(Buffer.concat(chunks)),
        resetCode: stream.rstCode
      })
    })
  })
}

function splitMessages(bytes: Buffer): Buffer[] {
  const messages: Buffer[] = []
  for (let offset = 0; offset < bytes.length;) {
    const end = offset + 5 + bytes.readUInt32BE(offset + 1)
    messages.push(bytes.subarray(offset + 5, end))
    offset = end
  }
  return messages
}

/** Makes one call that sends these messages and then half-closes. */
export function exchange(
  session: ClientHttp2Session,
  path: string,
  messages: readonly Buffer[],
  headers: OutgoingHttpHeaders = {}
): Promise<RawResponse> {
  const stream = request(session, path, headers)
  const responded = readResponse(stream)
  stream.end(Buffer.concat(messages.map(message => frame(message))))
  return responded
}

/** Waits until the condition holds. Throws after five seconds. */
export async function eventually(condition: () => boolean, what: string): Promise<void> {
  const deadline = Date.now() + 5000
  while (!condition()) {
    if (Date.now() > deadline) throw new Error(`Timed out waiting until ${what}`)
    await new Promise(resolve => setTimeout(resolve, 5))
  }
}

export function activeCalls(server: GrpcPort): number {
  return server.methods.methods.reduce((sum, { counters }) => sum + counters.active, 0)
}
