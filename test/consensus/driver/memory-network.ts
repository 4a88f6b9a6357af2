import type { GroupMessage, PeerStream, Transport, TransportReceiver } from '../../../src/consensus/index.js'
import { type Clock, systemClock } from '../../../src/kernel/index.js'

/** Connects nodes within one process. Messages arrive in order on a later tick of the event loop. Links can be cut in one direction. */
export class MemoryNetwork {
  readonly sent: {
    readonly from: string
    readonly to: string
    readonly messages: readonly GroupMessage[]
  }[] = []
  readonly #receivers = new Map<string, TransportReceiver>()
  readonly #cut = new Set<string>()
  readonly #streams = new Set<{ readonly ends: readonly string[]; readonly stream: PeerStream }>()
  /** Return false to drop a message. */
  filter: (from: string, to: string, message: GroupMessage) => boolean = () => true
  /** Return false to fail a stream as soon as it is opened. */
  streamFilter: (from: string, to: string) => boolean = () => true
  inFlight = 0

  constructor(private readonly clock: Clock = systemClock) {}

  transport(node: string): Transport {
    let own: TransportReceiver | undefined
    const isAlive = () => this.#receivers.get(node) === own
    return {
      receive: receiver => {
        own = receiver
        this.#receivers.set(node, receiver)
      },
      send: (to, messages) => {
        if (isAlive()) this.#send(node, to, messages)
      },
      reaches: to => this.#receivers.has(to) && !this.#cut.has(`${node}>${to}`),
      openStream: (to, header) => this.#openStream(node, to, header),
      close: async () => {}
    }
  }

  cut(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`)
  }

  isolate(node: string): void {
    for (const other of this.#receivers.keys()) {
      this.cut(node, other)
      this.cut(other, node)
    }
  }

  heal(): void {
    this.#cut.clear()
  }

  /** Simulates the exit of a node's process, which closes its connections. */
  remove(node: string): void {
    this.#receivers.delete(node)
    for (const open of this.#streams) {
      if (!open.ends.includes(node)) continue
      this.#streams.delete(open)
      open.stream.abort(new Error(`${node} is gone`))
    }
  }

  receiver(node: string): TransportReceiver {
    return this.#receivers.get(node)!
  }

  #send(from: string, to: string, messages: readonly GroupMessage[]): void {
    this.sent.push({ from, to, messages })
    const passing = messages.filter(message => this.filter(from, to, message))
    if (passing.length === 0) return
    this.inFlight++
    this.clock.defer(() => {
      this.inFlight--
      if (!this.#cut.has(`${from}>${to}`)) this.#receivers.get(to)?.received(from, passing)
    })
  }

  #openStream(from: string, to: string, header: Buffer): PeerStream {
    const [here, there] = streamPair()
    this.#streams.add({ ends: [from, to], stream: here })
    if (this.#cut.has(`${from}>${to}`) || !this.streamFilter(from, to)) here.abort(new Error('cut'))
    else
      this.clock.defer(() => {
        const receiver = this.#receivers.get(to)
        if (receiver === undefined) here.abort(new Error(`${to} is gone`))
        else receiver.streamOpened(from, header, there)
      })
    return here
  }
}

class MemoryStream implements PeerStream {
  other: MemoryStream | undefined
  readonly #chunks: Buffer[] = []
  #ended = false
  #error: Error | undefined
  #wake: () => void = () => {}

  async write(chunk: Buffer): Promise<void> {
    if (this.#error !== undefined) throw this.#error
    this.other!.#chunks.push(chunk)
    this.other!.#wake()
  }

  end(): void {
    this.other!.#ended = true
    this.other!.#wake()
  }

  abort(error: Error): void {
    for (const side of [this, this.other!]) {
      side.#error = error
      side.#wake()
    }
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (;;) {
      if (this.#error !== undefined) throw this.#error
      const chunk = this.#chunks.shift()
      if (chunk !== undefined) yield chunk
      else if (this.#ended) return
      else
        await new Promise<void>(resolve => {
          this.#wake = resolve
        })
    }
  }
}

export function streamPair(): [PeerStream, PeerStream] {
  const here = new MemoryStream()
  const there = new MemoryStream()
  here.other = there
  there.other = here
  return [here, there]
}
