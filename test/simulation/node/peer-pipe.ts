import type { PeerStream } from '../../../src/consensus/ports.js'
import { STEP_MS } from './node-config.js'
import type { SimulatedProcess } from './simulated-process.js'

const KEEP_ALIVE_STEPS = 30

/** One end of a stream between two processes. Data arrives in order, or the stream breaks at both ends. */
class PipeEnd implements PeerStream {
  peer!: PipeEnd
  readonly #arrived: Buffer[] = []
  #isEnded = false
  #error: Error | undefined
  #wake: (() => void) | undefined
  readonly #incarnation: number

  constructor(
    readonly process: SimulatedProcess,
    private readonly delay: number
  ) {
    this.#incarnation = process.incarnation
  }

  write(chunk: Buffer): Promise<void> {
    if (this.#error !== undefined) return Promise.reject(this.#error)
    return new Promise((resolve, reject) => {
      this.#carry(
        () => this.peer.#push(chunk),
        () => this.#run(() => (this.#error === undefined ? resolve() : reject(this.#error)))
      )
    })
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (;;) {
      const chunk = this.#arrived.shift()
      if (chunk !== undefined) yield chunk
      else if (this.#error !== undefined) throw this.#error
      else if (this.#isEnded) return
      else
        await new Promise<void>(resolve => {
          this.#wake = resolve
        })
    }
  }

  end(): void {
    this.#carry(
      () => this.peer.#finish(),
      () => {}
    )
  }

  abort(error: Error): void {
    this.#break(error)
    this.process.world.clock.after(this.delay, () => this.peer.breakOff(error))
  }

  breakOff(error: Error): void {
    this.#run(() => this.#break(error))
  }

  get isOpen(): boolean {
    return this.#error === undefined && !this.#isEnded
  }

  /** Whether the process that opened this end has crashed. */
  get isGone(): boolean {
    return !this.process.isUp || this.process.incarnation !== this.#incarnation
  }

  #run(task: () => void): void {
    this.process.runIn(this.#incarnation, task)
  }

  #carry(arrive: () => void, then: () => void): void {
    const { world } = this.process
    world.clock.after(this.delay, () => {
      const { process: peer } = this.peer
      const isBroken =
        this.peer.isGone ||
        this.isGone ||
        world.network.isBlocked(this.process.id, peer.id) ||
        world.breaksStream()
      if (isBroken) {
        const error = new Error(`the stream to ${peer.name} broke`)
        this.breakOff(error)
        this.peer.breakOff(error)
      } else this.peer.#run(arrive)
      then()
    })
  }

  #push(chunk: Buffer): void {
    if (this.#error !== undefined) return
    this.#arrived.push(Buffer.from(chunk))
    this.#awake()
  }

  #finish(): void {
    this.#isEnded = true
    this.#awake()
  }

  #break(error: Error): void {
    this.#error ??= error
    this.#awake()
  }

  #awake(): void {
    const wake = this.#wake
    this.#wake = undefined
    wake?.()
  }
}

/** Opens a stream and returns the caller's end. The receiver gets the other end if it is reachable. */
export function connectPipe(from: SimulatedProcess, node: string, header: Buffer): PeerStream {
  const { world } = from
  const to = world.processNamed(node) ?? from
  const delay = 1 + world.snapshotRandom.below(10)
  const near = new PipeEnd(from, delay)
  const far = new PipeEnd(to, delay)
  near.peer = far
  far.peer = near
  keepAlive(near)
  world.clock.after(delay, () => {
    if (to !== from && !far.isGone && !world.network.isBlocked(from.id, to.id)) {
      to.run(() => to.transport?.receiver?.streamOpened(from.name, Buffer.from(header), far))
    } else near.breakOff(new Error(`${node} is unreachable`))
  })
  return near
}

/** Breaks an idle stream if either process has crashed or the network is partitioned. */
function keepAlive(near: PipeEnd): void {
  const { peer: far } = near
  const [from, to] = [near.process, far.process]
  const { clock, network } = from.world
  clock.after(KEEP_ALIVE_STEPS * STEP_MS, () => {
    if (!near.isOpen && !far.isOpen) return
    const isCut = network.isBlocked(from.id, to.id) || network.isBlocked(to.id, from.id)
    if (isCut || near.isGone || far.isGone) {
      const error = new Error(`the stream between ${from.name} and ${to.name} timed out`)
      near.breakOff(error)
      far.breakOff(error)
    } else keepAlive(near)
  })
}
