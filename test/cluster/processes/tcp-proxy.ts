import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

/** Maximum bytes in flight in one direction before the sender is paused. Simulates network buffers. */
const IN_FLIGHT_BYTES_MAX = 256 * 1024

/** The behaviour of one direction of a link. */
export interface LinkRule {
  readonly delayMs: number
  /** Whether to hold all bytes until the rule is replaced, like a network outage that the TCP connection survives. */
  readonly held: boolean
}

export const CLEAR: LinkRule = { delayMs: 0, held: false }

/** A fault-injecting proxy for one ordered pair of processes: A connects to the proxy to reach B. */
export class TcpProxy {
  readonly #server: Server
  readonly #pipes = new Set<Pipe>()
  #targetPort: number | undefined
  #refusing = false
  #forward = CLEAR
  #backward = CLEAR

  private constructor() {
    this.#server = createServer({ allowHalfOpen: true }, dialler => this.#accept(dialler))
  }

  static async listen(port = 0, host = '127.0.0.1'): Promise<TcpProxy> {
    const proxy = new TcpProxy()
    proxy.#server.listen(port, host)
    await once(proxy.#server, 'listening')
    return proxy
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  get connections(): number {
    return this.#pipes.size / 2
  }

  /** Sets the port to which new connections are forwarded. */
  forwardTo(port: number): void {
    this.#targetPort = port
  }

  /** Sets the rules for both directions. `forward` is the direction from the connecting process to the listening one. */
  apply(forward: LinkRule, backward = forward): void {
    this.#forward = forward
    this.#backward = backward
    for (const pipe of this.#pipes) pipe.apply(pipe.isForward ? forward : backward)
  }

  /** Sets whether new connections are reset immediately. */
  refuse(refusing: boolean): void {
    this.#refusing = refusing
  }

  /** Resets all open connections. */
  reset(): void {
    for (const pipe of this.#pipes) resetSocket(pipe.source)
  }

  async close(): Promise<void> {
    const closed = once(this.#server, 'close')
    this.#server.close()
    this.reset()
    await closed
  }

  #accept(dialler: Socket): void {
    if (this.#refusing || this.#targetPort === undefined) {
      dialler.on('error', () => {})
      dialler.resetAndDestroy()
      return
    }
    const listener = connect({
      host: '127.0.0.1',
      port: this.#targetPort,
      allowHalfOpen: true,
      noDelay: true
    })
    dialler.setNoDelay(true)
    this.#pipe(dialler, listener, true)
    this.#pipe(listener, dialler, false)
  }

  #pipe(source: Socket, sink: Socket, isForward: boolean): void {
    const pipe = new Pipe(source, sink, isForward)
    pipe.apply(isForward ? this.#forward : this.#backward)
    this.#pipes.add(pipe)
    source.once('close', () => {
      this.#pipes.delete(pipe)
      pipe.stop()
      resetSocket(sink)
    })
    // An error closes the source, which in turn resets the sink.
    source.on('error', () => {})
  }
}

/** Node.js never closes a socket that is reset while it is ending, and then spins forever when the process exits. */
function resetSocket(socket: Socket): void {
  if (socket.writableEnded && !socket.writableFinished) socket.destroy()
  else socket.resetAndDestroy()
}

/** Forwards one direction of one connection, in order. */
class Pipe {
  #rule = CLEAR
  #queue: { readonly chunk: Buffer; readonly dueMs: number }[] = []
  #queuedBytes = 0
  #timer: NodeJS.Timeout | undefined
  #ended = false

  constructor(
    readonly source: Socket,
    private readonly sink: Socket,
    readonly isForward: boolean
  ) {
    source.on('data', (chunk: Buffer) => this.#take(chunk))
    source.on('end', () => {
      this.#ended = true
      this.#deliver()
    })
  }

  apply(rule: LinkRule): void {
    this.#rule = rule
    this.#deliver()
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#queue = []
  }

  #take(chunk: Buffer): void {
    this.#queue.push({ chunk, dueMs: performance.now() + this.#rule.delayMs })
    this.#queuedBytes += chunk.length
    if (this.#queuedBytes > IN_FLIGHT_BYTES_MAX) this.source.pause()
    this.#deliver()
  }

  #deliver(): void {
    clearTimeout(this.#timer)
    if (this.#rule.held) return
    const nowMs = performance.now()
    while (this.#queue[0] !== undefined && this.#queue[0].dueMs <= nowMs) {
      const { chunk } = this.#queue.shift()!
      this.#queuedBytes -= chunk.length
      this.sink.write(chunk)
    }
    if (this.#queuedBytes <= IN_FLIGHT_BYTES_MAX) this.source.resume()
    const next = this.#queue[0]
    if (next !== undefined) this.#timer = setTimeout(() => this.#deliver(), Math.max(1, next.dueMs - nowMs))
    else if (this.#ended) this.sink.end()
  }
}
