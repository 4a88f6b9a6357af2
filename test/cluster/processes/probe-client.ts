import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { ServerProcess } from '../../support/server-process.js'
import {
  encodeFrame,
  FrameReader,
  FrameWriter,
  ProbeCall,
  type ProbeErrorDetails,
  ProbeResponse
} from './probe-protocol.js'

const PROBE_STARTED = /Probe started on port: (\d+)/

type Done = (error: Error | undefined, response?: Buffer) => void

/** The server rejected the call, or does not know its outcome. */
export class ProbeError extends Error {
  override readonly name = 'ProbeError'

  constructor(readonly fault: ProbeErrorDetails) {
    super(`${fault.name}: ${fault.message}`)
  }
}

/** The connection closed before the response arrived. */
export class ProbeLostError extends Error {
  override readonly name = 'ProbeLostError'
}

export class ProbeClient {
  readonly #waiting = new Map<number, Done>()
  readonly #writer: FrameWriter
  #next = 0
  #lost = false

  private constructor(private readonly socket: Socket) {
    const reader = new FrameReader(({ call, kind, body }) => this.#onResponse(call, kind, body))
    this.#writer = new FrameWriter(bytes => socket.write(bytes))
    socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => reader.take(chunk))
    socket.on('error', () => {})
    socket.once('close', () => this.#loseAll())
  }

  /** Waits until the process has printed the port of its probe, and connects to it. */
  static async toServer(server: ServerProcess): Promise<ProbeClient> {
    await server.waitFor(PROBE_STARTED, 60_000)
    const socket = connect({ host: server.host, port: Number(PROBE_STARTED.exec(server.output)![1]) })
    await once(socket, 'connect')
    return new ProbeClient(socket)
  }

  get isLost(): boolean {
    return this.#lost
  }

  /** Sends a request and calls `done` exactly once. Avoids promises to keep the overhead in load tests low. */
  call(kind: number, body: Buffer, done: Done): void {
    if (this.#lost) {
      done(new ProbeLostError('the connection was lost'))
      return
    }
    const call = this.#next++ >>> 0
    this.#waiting.set(call, done)
    this.#writer.write(encodeFrame(call, kind, body))
  }

  async command<T>(op: string, args: object = {}): Promise<T> {
    const body = Buffer.from(JSON.stringify({ op, ...args }))
    const response = await new Promise<Buffer>((resolve, reject) =>
      this.call(ProbeCall.command, body, (error, reply) =>
        error === undefined ? resolve(reply!) : reject(error)
      )
    )
    return (response.length === 0 ? undefined : JSON.parse(response.toString())) as T
  }

  close(): void {
    this.socket.destroy()
  }

  #onResponse(call: number, kind: number, body: Buffer): void {
    const done = this.#waiting.get(call)
    this.#waiting.delete(call)
    if (kind === ProbeResponse.done) done?.(undefined, body)
    else done?.(new ProbeError(JSON.parse(body.toString()) as ProbeErrorDetails))
  }

  #loseAll(): void {
    this.#lost = true
    const waiting = [...this.#waiting.values()]
    this.#waiting.clear()
    for (const done of waiting) done(new ProbeLostError('the connection was lost'))
  }
}
