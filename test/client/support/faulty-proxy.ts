import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { Test } from 'tap'
import { gate } from './helpers.js'

const PREFACE_BYTES = 24
const FRAME_HEADER_BYTES = 9
const [DATA, HEADERS, PING] = [0, 1, 6]
const [END_STREAM, ACK] = [1, 1]

/** A complete request that the proxy is holding back, together with everything else on its connection. */
export interface CapturedCall {
  /** Passes the request to the server, and resolves once the server has responded. The response is held back. */
  deliver(): Promise<void>
  /** Closes the client's side of the connection. The server's side stays open. */
  cut(): void
  /** Lets the connection continue. */
  resume(): void
}

/** One direction of a connection. */
class Pipe {
  #held: Buffer[] | undefined

  constructor(private readonly target: Socket) {}

  write(frame: Buffer): void {
    if (this.#held === undefined) this.target.write(frame)
    else this.#held.push(frame)
  }

  hold(): void {
    this.#held ??= []
  }

  release(): void {
    for (const frame of this.#held ?? []) this.target.write(frame)
    this.#held = undefined
  }
}

/** A TCP proxy in front of a node, which can lose, delay and stall the HTTP/2 frames of chosen calls. */
export class FaultyProxy {
  /** The number of connections that the proxy has accepted. */
  accepted = 0
  isRefusing = false
  readonly #links = new Set<{ client: Socket; server: Socket; pipes: Pipe[] }>()
  readonly #listener = createServer(client => this.#accept(client))
  #trap: { text: string; resolve(call: CapturedCall): void } | undefined

  private constructor(private readonly port: number) {}

  static async start(t: Test, port: number): Promise<FaultyProxy> {
    const proxy = new FaultyProxy(port)
    await once(proxy.#listener.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => {
      proxy.#listener.close()
      proxy.cutAll()
    })
    return proxy
  }

  get address(): string {
    return `127.0.0.1:${(this.#listener.address() as AddressInfo).port}`
  }

  /** Captures the next request that contains `text`. */
  capture(text: string): Promise<CapturedCall> {
    return new Promise(resolve => {
      this.#trap = { text, resolve }
    })
  }

  /** Lets the server execute the next request that contains `text`, and then breaks the connection instead of passing on the response. */
  async loseResponse(text: string): Promise<void> {
    const call = await this.capture(text)
    await call.deliver()
    call.cut()
  }

  cutAll(): void {
    for (const { client, server } of this.#links) for (const socket of [client, server]) socket.destroy()
    this.#links.clear()
  }

  /** Makes the open connections go silent without closing them, as a partition does. */
  stallAll(): void {
    for (const { pipes } of this.#links) for (const pipe of pipes) pipe.hold()
  }

  /** Closes the server's side of the open connections without telling their clients, as a NAT gateway does. */
  dropAll(): void {
    for (const { server } of this.#links) server.removeAllListeners('close').destroy()
  }

  #accept(client: Socket): void {
    this.accepted++
    if (this.isRefusing) return void client.destroy()
    const server = connect(this.port, '127.0.0.1')
    const [requests, responses] = [new Pipe(server), new Pipe(client)]
    this.#links.add({ client, server, pipes: [requests, responses] })
    for (const socket of [client, server]) socket.setNoDelay().on('error', () => {})
    let captured: { stream: number; complete(): void; responded(): void } | undefined
    client.on('close', () => captured === undefined && server.destroy())
    server.on('close', () => client.destroy())
    readFrames(client, PREFACE_BYTES, frame => {
      if (this.#trap !== undefined && frame.includes(this.#trap.text)) {
        const { resolve } = this.#trap
        const response = gate()
        const call: CapturedCall = {
          deliver() {
            requests.release()
            return response.opened
          },
          cut: () => client.destroy(),
          resume() {
            for (const pipe of [requests, responses]) pipe.release()
          }
        }
        this.#trap = undefined
        captured = { stream: streamOf(frame), complete: () => resolve(call), responded: response.open }
        for (const pipe of [requests, responses]) pipe.hold()
      }
      requests.write(frame)
      if (endsStream(frame, captured?.stream)) captured?.complete()
    })
    readFrames(server, 0, frame => {
      // The server commits only after a ping has ruled out a cancellation. Like an HTTP/2 proxy, this one acknowledges it for the client.
      if (captured !== undefined && frame[3] === PING && frame[4] !== ACK)
        server.write(Buffer.from(frame).fill(ACK, 4, 5))
      else responses.write(frame)
      if (endsStream(frame, captured?.stream)) captured?.responded()
    })
  }
}

/** Splits a socket's input into a preface, if it has one, and frames (RFC 9113 §4.1). */
export function readFrames(socket: Socket, prefaceBytes: number, onFrame: (frame: Buffer) => void): void {
  let input = Buffer.alloc(0)
  let pendingBytes = prefaceBytes
  socket.on('data', (chunk: Buffer) => {
    input = Buffer.concat([input, chunk])
    while (input.length >= FRAME_HEADER_BYTES) {
      const length = pendingBytes || FRAME_HEADER_BYTES + input.readUIntBE(0, 3)
      if (input.length < length) return
      onFrame(input.subarray(0, length))
      input = input.subarray(length)
      pendingBytes = 0
    }
  })
}

function streamOf(frame: Buffer): number {
  return frame.readUInt32BE(5)
}

function endsStream(frame: Buffer, stream: number | undefined): boolean {
  return (
    (frame[3] === DATA || frame[3] === HEADERS) &&
    (frame[4]! & END_STREAM) !== 0 &&
    streamOf(frame) === stream
  )
}
