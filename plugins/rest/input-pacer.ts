import assert from 'node:assert'
import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import type { Owner, Scheduler, SharedResource } from '../../src/kernel/index.js'
import { InputCharge } from '../../src/wire/index.js'
import type { LimitMeters } from './meters/limit-meters.js'
import { ownerOfConnection } from './request-memory.js'

/** The parser cannot be interrupted. In the worst case, one-byte chunks, this much input takes about a millisecond. */
const SLICE_BYTES = 4096

/**
 * Parses HTTP input in turns. Node.js parses everything that arrives at once, and a single read can contain ten thousand chunks or two
 * thousand requests, before any hook has had a chance to reject them.
 */
export class InputPacer {
  readonly #owners = new WeakMap<Socket, Owner>()

  constructor(
    server: Server,
    private readonly memory: SharedResource,
    private readonly scheduler: Scheduler,
    private readonly meters: LimitMeters
  ) {
    server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', socket => this.#pace(socket))
    // The timeouts of Node.js keep running while input waits here. Status 408 would blame the client for that, and could be taken for the
    // response to an earlier request that is still running. So the connection is closed, as in an eviction.
    server.prependListener('clientError', ({ code }: NodeJS.ErrnoException, socket) => {
      if (code === 'ERR_HTTP_REQUEST_TIMEOUT' && socket.readableLength > 0) socket.destroy()
    })
  }

  /** Sets who is charged for the connection's input while it waits. Until then, it counts as unauthenticated. */
  setOwner(socket: Socket, owner: Owner): void {
    this.#owners.set(socket, owner)
  }

  /** Wraps the `data` listener that feeds the parser. Unparsed input goes back into the socket, so that `end` cannot overtake it. */
  #pace(socket: Socket): void {
    const [parse] = socket.listeners('data') as ((bytes: Buffer) => void)[]
    assert(parse !== undefined, 'the HTTP server must have attached its parser')
    let isWaiting = false
    const startTurn = () => {
      isWaiting = false
      charge.hold(0)
      // `resume` alone would deliver the input only after this turn has ended.
      socket.resume().read()
    }
    socket.off('data', parse).on('data', (bytes: Buffer) => {
      if (socket.destroyed) return
      // The HTTP server also resumes the socket, so input can arrive while the connection is waiting.
      if (isWaiting || this.scheduler.isSpent) {
        socket.pause().unshift(bytes)
        charge.hold(bytes.buffer.byteLength - bytes.length)
        if (!isWaiting) this.#wait(socket, startTurn)
        isWaiting = true
        return
      }
      parse(bytes.subarray(0, SLICE_BYTES))
      if (bytes.length > SLICE_BYTES) socket.unshift(bytes.subarray(SLICE_BYTES))
    })
    const charge = new InputCharge(socket, () => {
      const memory = this.memory.reserve(this.#ownerOf(socket))
      memory.onEvict(() => socket.destroy())
      return memory
    })
  }

  #wait(socket: Socket, startTurn: () => void): void {
    this.meters.limited.parsing++
    this.scheduler.enqueue(this.#ownerOf(socket), startTurn)
  }

  #ownerOf(socket: Socket): Owner {
    return this.#owners.get(socket) ?? ownerOfConnection(socket)
  }
}
