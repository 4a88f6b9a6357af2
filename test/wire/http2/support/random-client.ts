import { encodeLiteralFields } from '../../../../src/wire/http2/hpack/encoder-table.js'
import { frame, setting, uint32 } from './fake-socket.js'

/** A seeded pseudorandom number generator (mulberry32). */
export class Random {
  constructor(private state: number) {}

  /** An integer from 0 to `limit` − 1. */
  below(limit: number): number {
    this.state = (this.state + 0x6d2b79f5) | 0
    let mixed = Math.imul(this.state ^ (this.state >>> 15), 1 | this.state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return ((mixed ^ (mixed >>> 14)) >>> 0) % limit
  }

  chance(percent: number): boolean {
    return this.below(100) < percent
  }

  pick<T>(values: readonly T[]): T {
    return values[this.below(values.length)]!
  }

  bytes(lengthMax: number): Buffer {
    return Buffer.from(Array.from({ length: this.below(lengthMax + 1) }, () => this.below(256)))
  }
}

const grpcFields = encodeLiteralFields([
  [':path', '/test/Call'],
  ['content-type', 'application/grpc'],
  ['te', 'trailers']
])

const trailers = encodeLiteralFields([['a-note', 'x']])

/** A client that sends mostly valid HTTP/2 and gRPC. Most instances occasionally violate the protocol, and any rule can be violated. */
export class RandomClient {
  #nextId = 1
  readonly #wrongPercent: number

  constructor(private readonly random: Random) {
    this.#wrongPercent = random.pick([0, 1, 4, 15])
  }

  frame(): Buffer {
    const { random } = this
    const made = random.chance(this.#wrongPercent) ? this.#anyFrame() : this.#properFrame()
    // Random lengths, types and contents, for errors that no rule above covers.
    if (random.chance(this.#wrongPercent / 5)) made[random.below(made.length)] = random.below(256)
    return made
  }

  #properFrame(): Buffer {
    const { random } = this
    return random.pick([
      () => this.#headers(),
      () => this.#headers(),
      () => this.#messages(),
      () => this.#messages(),
      () => frame(1, 5, this.#id(), trailers),
      () => frame(3, 0, this.#id(), uint32(8)),
      () => frame(4, 0, 0, setting(4, random.pick([0, 10, 65_535, 2 ** 20]))),
      () => frame(6, random.below(2), 0, Buffer.alloc(8)),
      () => frame(8, 0, random.pick([0, this.#id()]), uint32(random.pick([1, 1000, 100_000])))
    ])()
  }

  #anyFrame(): Buffer {
    const { random } = this
    return random.pick([
      () => frame(0, random.pick([0, 1, 1, 8, 9]), this.#id(), this.#data()),
      () => frame(0, random.pick([0, 1]), this.#id(), this.#data()),
      () => frame(3, 0, this.#id(), uint32(random.below(20))),
      () => frame(4, random.pick([0, 0, 1]), 0, random.chance(70) ? this.#settings() : Buffer.alloc(0)),
      () => frame(6, random.below(2), 0, Buffer.alloc(8)),
      () =>
        frame(8, 0, random.pick([0, this.#id()]), uint32(random.pick([0, 1, 1000, 100_000, 2 ** 31 - 1]))),
      () => frame(9, random.pick([0, 4]), this.#id(), this.#fields()),
      () => frame(2, 0, this.#id(), Buffer.alloc(5)),
      () => frame(random.below(256), random.below(256), random.pick([0, this.#id()]), random.bytes(30))
    ])()
  }

  #headers(): Buffer {
    const { random } = this
    const isWrong = random.chance(this.#wrongPercent)
    const id = isWrong ? random.below(50) : this.#nextId
    if (!isWrong) this.#nextId += 2
    const isPadded = random.chance(10)
    const buffers = [isPadded ? Buffer.of(random.below(5)) : Buffer.alloc(0), this.#fields()]
    if (isPadded) buffers.push(Buffer.alloc(5))
    const block = Buffer.concat(buffers)
    const flags = (isPadded ? 8 : 0) | random.below(2)
    if (isPadded || random.chance(80)) return frame(1, flags | 4, id, block)
    const cut = random.below(block.length)
    return Buffer.concat([frame(1, flags, id, block.subarray(0, cut)), frame(9, 4, id, block.subarray(cut))])
  }

  /** Messages for one stream, split into two frames. */
  #messages(): Buffer {
    const { random } = this
    const [id, bytes] = [this.#id(), this.#data()]
    const cut = random.below(bytes.length + 1)
    const last = frame(0, random.pick([0, 0, 1]), id, bytes.subarray(cut))
    return Buffer.concat([frame(0, 0, id, bytes.subarray(0, cut)), last])
  }

  #fields(): Buffer {
    const { random } = this
    const buffers = [Buffer.of(0x83, 0x86), grpcFields]
    if (random.chance(5)) buffers.unshift(Buffer.from(random.pick(['20', '3fe11f', '3f01', '2020']), 'hex'))
    if (random.chance(20)) buffers.push(encodeLiteralFields([['user-agent', 'grpc-node']]))
    while (random.chance(this.#wrongPercent * 4))
      buffers.push(
        random.pick([
          () => Buffer.of(0x80 | random.below(128)),
          () =>
            Buffer.concat([Buffer.of(0x40, 1, 97, 10), random.bytes(10), Buffer.alloc(10)]).subarray(0, 14),
          () =>
            encodeLiteralFields([['grpc-timeout', `${random.below(2000)}${random.pick(['m', 'u', 'x'])}`]]),
          () =>
            Buffer.concat([Buffer.of(0, 1, 98, 0x80 | 5), random.bytes(5), Buffer.alloc(5, 255)]).subarray(
              0,
              9
            ),
          () => random.bytes(10)
        ])()
      )
    return Buffer.concat(buffers)
  }

  #data(): Buffer {
    const { random } = this
    const messages: Buffer[] = []
    while (random.chance(60)) {
      const message = Buffer.alloc(random.pick([0, 10, 300, 5000]))
      const flag = random.chance(this.#wrongPercent) ? random.below(3) : 0
      messages.push(Buffer.of(flag), uint32(message.length), message)
    }
    const bytes = Buffer.concat(messages)
    return bytes.subarray(random.chance(this.#wrongPercent) ? random.below(bytes.length + 1) : 0, 16_000)
  }

  #settings(): Buffer {
    const { random } = this
    const values = [0, 1, 100, 4096, 16_384, 65_535, 2 ** 20, 2 ** 31]
    return setting(random.pick([1, 3, 4, 4, 5, 6, 99]), random.pick(values))
  }

  #id(): number {
    const back = this.random.below(6) * 2
    return Math.max(1, this.#nextId - 2 - back)
  }
}
