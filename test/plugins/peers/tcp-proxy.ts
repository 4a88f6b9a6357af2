import { connect, createServer, type Server, type Socket } from 'node:net'
import type { Test } from 'tap'

/** A proxy between two nodes that can black-hole traffic and reset every connection. */
export class TcpProxy {
  swallows = false
  readonly #sockets = new Set<Socket>()

  private constructor(
    private readonly server: Server,
    public target: number
  ) {}

  static async start(t: Test, target: number): Promise<TcpProxy> {
    const server = createServer(socket => proxy.#accept(socket))
    const proxy = new TcpProxy(server, target)
    await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
    t.teardown(() => {
      proxy.breakAll()
      server.close()
    })
    return proxy
  }

  get port(): number {
    const address = this.server.address()
    return typeof address === 'object' && address !== null ? address.port : 0
  }

  /** Refuses new connections, and keeps the open ones. */
  stopListening(): void {
    this.server.close()
  }

  breakAll(): void {
    // Node.js never closes a socket that is reset while it is ending.
    for (const socket of this.#sockets) socket.writableEnded ? socket.destroy() : socket.resetAndDestroy()
  }

  #accept(inbound: Socket): void {
    const outbound = connect(this.target, '127.0.0.1')
    this.#pass(inbound, outbound)
    this.#pass(outbound, inbound)
  }

  #pass(from: Socket, to: Socket): void {
    this.#sockets.add(from)
    from.on('data', bytes => {
      if (this.swallows || to.write(bytes)) return
      from.pause()
      to.once('drain', () => from.resume())
    })
    from.on('error', () => {})
    from.on('close', () => {
      this.#sockets.delete(from)
      if (!this.swallows) to.destroy()
    })
  }
}
