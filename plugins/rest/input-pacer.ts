import assert from 'node:assert'
import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { type Owner, type SharedResource, systemClock, TickBudget } from '../../src/kernel/index.js'
import { InputCharge } from '../../src/wire/index.js'
import type { LimitMeters } from './meters/limit-meters.js'
import { ownerOfConnection } from './request-memory.js'

const ITERATION_MS_MAX = 10
/** After this long, a connection lets the others take their turn. */
const TURN_MS_MAX = 1
/** The parser cannot be interrupted. In the worst case, one-byte chunks, this much input takes about one turn. */
const SLICE_BYTES = 4096

/**
 * Limits the time that one event loop iteration spends on parsing HTTP input. Node.js parses everything that arrives at once, and a single
 * read can contain ten thousand chunks or two thousand requests, before any hook has had a chance to reject them.
 */
export class InputPacer {
  readonly #budget = new TickBudget(ITERATION_MS_MAX)
  readonly #owners = new WeakMap<Socket, Owner>()

  constructor(
    server: Server,
    private readonly memory: SharedResource,
    private readonly meters: LimitMeters
  ) {
    server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', socket => this.#pace(socket))
  }

  /** Sets who is charged for the connection's input while it waits. Until then, it counts as unauthenticated. */
  setOwner(socket: Socket, owner: Owner): void {
    this.#owners.set(socket, owner)
  }

  /** Wraps the `data` listener that feeds the parser. Unparsed input goes back into the socket, so that `end` cannot overtake it. */
  #pace(socket: Socket): void {
    const [parse] = socket.listeners('data') as ((bytes: Buffer) => void)[]
    assert(parse !== undefined, 'the HTTP server must have attached its parser')
    let turnMs = 0
    let isWaiting = false
    const startTurn = () => {
      isWaiting = false
      turnMs = 0
      charge.hold(0)
      // `resume` alone would deliver the input only after the budget has started the turns of all other connections.
      socket.resume().read()
    }
    socket.off('data', parse).on('data', (bytes: Buffer) => {
      if (socket.destroyed) return
      // The HTTP server also resumes the socket, so input can arrive while the connection is waiting.
      if (isWaiting || turnMs >= TURN_MS_MAX || this.#budget.isExhausted) {
        socket.pause().unshift(bytes)
        charge.hold(bytes.buffer.byteLength - bytes.length)
        if (!isWaiting) this.#wait(socket, startTurn)
        isWaiting = true
        return
      }
      const startMs = systemClock.monotonicMs()
      parse(bytes.subarray(0, SLICE_BYTES))
      const elapsedMs = systemClock.monotonicMs() - startMs
      this.#budget.spend(elapsedMs)
      turnMs += elapsedMs
      if (bytes.length > SLICE_BYTES) socket.unshift(bytes.subarray(SLICE_BYTES))
      else turnMs = 0
    })
    const charge = new InputCharge(socket, () => {
      const memory = this.memory.reserve(this.#ownerOf(socket))
      memory.onEvict(() => socket.destroy())
      return memory
    })
  }

  #wait(socket: Socket, startTurn: () => void): void {
    this.meters.limited.parsing++
    systemClock.defer(() => this.#budget.run(startTurn, this.#ownerOf(socket).context))
  }

  #ownerOf(socket: Socket): Owner {
    return this.#owners.get(socket) ?? ownerOfConnection(socket)
  }
}
