import type { PeerStream } from '../../../../src/consensus/ports.js'
import type { NodeProcess } from './node-process.js'

/** A connection that cannot carry data for this long is closed, as the real keep-alive would do. */
const SILENCE_MS_MAX = 2000

/** A TCP connection between two processes: data arrives in order, or the connection breaks. */
export class Connection {
  isClosed = false
  /** False for a state transfer, where only the caller sends keep-alive pings and expects responses. */
  doesCalleeNoticeSilence = true
  /** Whether data was lost, in which case nothing sent after it may arrive. */
  #isStalled = false
  #healthyAtMs: number
  #lastArrivalMs = 0
  readonly #closeListeners: [NodeProcess, () => void][] = []

  constructor(
    readonly caller: NodeProcess,
    readonly callee: NodeProcess
  ) {
    this.#healthyAtMs = caller.world.clock.now
    caller.world.connections.add(this)
  }

  /** Runs `arrive` in the process `to` after the network latency, in send order. */
  send(to: NodeProcess, arrive: () => void): void {
    const { world } = to
    const from = to === this.caller ? this.callee : this.caller
    if (this.isClosed) return
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, world.clock.now + world.networkLatencyMs())
    world.clock.after(this.#lastArrivalMs - world.clock.now, () => {
      this.#isStalled ||= world.network.isBlocked(from.machine.id, to.machine.id)
      if (!this.#isStalled) to.run(() => this.isClosed || arrive())
    })
  }

  onClose(side: NodeProcess, listener: () => void): void {
    this.#closeListeners.push([side, listener])
  }

  /** Closes the connection. The process `unaware`, if any, is not told. */
  close(unaware?: NodeProcess): void {
    if (this.isClosed) return
    this.isClosed = true
    this.caller.world.connections.delete(this)
    for (const [side, listener] of this.#closeListeners) if (side !== unaware) side.later(1, listener)
  }

  /** Closes the connection if it has been unresponsive for too long. Must be called periodically. */
  closeIfSilent(): void {
    const { caller, callee } = this
    const { network, clock } = caller.world
    const isBroken =
      this.#isStalled ||
      [caller, callee].some(side => side.hasEnded) ||
      network.isBlocked(caller.machine.id, callee.machine.id) ||
      network.isBlocked(callee.machine.id, caller.machine.id)
    const isSilent = isBroken || callee.isPaused || (caller.isPaused && this.doesCalleeNoticeSilence)
    if (!isSilent) this.#healthyAtMs = clock.now
    else if (clock.now - this.#healthyAtMs >= SILENCE_MS_MAX)
      this.close(isBroken && !this.doesCalleeNoticeSilence ? callee : undefined)
  }
}

/** One end of a state transfer stream. */
export class StreamEnd implements PeerStream {
  #link: { connection: Connection; other: StreamEnd } | undefined
  readonly #linked: Promise<void>
  #onLinked = () => {}
  readonly #arrived: Buffer[] = []
  #hasOtherEnded = false
  #error: Error | undefined
  #wake = () => {}

  constructor(private readonly process: NodeProcess) {
    this.#linked = new Promise(resolve => {
      this.#onLinked = resolve
    })
  }

  link(connection: Connection, other: StreamEnd): void {
    this.#link = { connection, other }
    connection.onClose(this.process, () => this.abort(new Error('the state transfer connection broke')))
    if (this.#error !== undefined) connection.close()
    this.#onLinked()
  }

  async write(chunk: Buffer): Promise<void> {
    const copy = Buffer.from(chunk)
    await this.#send(other => other.#arrived.push(copy))
    await new Promise<void>(resolve => this.process.later(1, resolve))
    if (this.#error !== undefined) throw this.#error
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (;;) {
      const chunk = this.#arrived.shift()
      if (chunk !== undefined) yield chunk
      else if (this.#hasOtherEnded) return
      else if (this.#error !== undefined) throw this.#error
      else
        await new Promise<void>(resolve => {
          this.#wake = resolve
        })
    }
  }

  end(): void {
    void this.#send(other => {
      other.#hasOtherEnded = true
      if (this.#hasOtherEnded) this.#link!.connection.close()
    })
  }

  abort(error: Error): void {
    this.#error ??= error
    // Data that was written earlier is still delivered.
    this.#link?.connection.send(this.#link.other.process, () => this.#link!.connection.close())
    this.#onLinked()
    this.#wake()
  }

  async #send(arrive: (other: StreamEnd) => void): Promise<void> {
    if (this.#link === undefined) await this.#linked
    if (this.#link === undefined || this.#error !== undefined) return
    const { connection, other } = this.#link
    connection.send(other.process, () => {
      arrive(other)
      other.#wake()
    })
  }
}
