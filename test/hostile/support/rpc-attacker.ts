import { gzipSync } from 'node:zlib'
import { randomMessage } from './message-generator.js'
import { mutate } from './mutate.js'
import type { Random } from './random.js'
import { grpcHeaders, grpcMessage, RawConnection } from './raw-connection.js'
import type { ServedRpc } from './reflection.js'

/** Small, so that the attackers can generate calls faster than the server handles them. */
const bodyBytesMax = 64 * 1024

const oddHeaders: readonly Readonly<Record<string, string>>[] = [
  { 'content-type': 'text/plain' },
  { 'content-type': 'application/grpc+json' },
  { 'grpc-timeout': 'banana' },
  { 'grpc-timeout': '1n' },
  { 'grpc-timeout': '99999999H' },
  { 'grpc-encoding': 'gzip' },
  { 'grpc-encoding': 'constructor' },
  { 'grpc-encoding': 'br' },
  { 'grpc-accept-encoding': 'x'.repeat(1000) },
  { 'axoniq-context': 'nowhere' },
  { 'axoniq-context': '_admin' },
  { 'axoniq-context': '__proto__' },
  { 'axoniq-context': 'c'.repeat(8000) },
  { 'axoniq-access-token': 'wrong' },
  { 'x-bin': 'not base64!' },
  { ':method': 'GET' },
  { te: 'trailers' }
]

const bomb = gzipSync(Buffer.alloc(8 * 1024 * 1024))

/** Sends invalid calls over one connection, and reconnects when the server closes it. */
export class RpcAttacker {
  calls = 0
  connects = 0
  #completed = 0
  #resets = 0
  #connection: RawConnection | undefined

  constructor(
    private readonly port: number,
    private readonly rpcs: readonly ServedRpc[],
    private readonly random: Random
  ) {}

  /** Number of calls that the server completed with trailers, and number that it reset. */
  get stats(): { readonly completed: number; readonly resets: number } {
    const { completed = 0, resets = 0 } = this.#connection ?? {}
    return { completed: this.#completed + completed, resets: this.#resets + resets }
  }

  /** Makes one call and waits for it to end. */
  attack(): Promise<void> {
    const { random } = this
    this.calls++
    const { path, method } = random.pick(this.rpcs)
    const wrongPath = random.chance(0.03) ? random.pick(['/', `${path}x`, '/a/b', path.toLowerCase()]) : path
    const headers = { ...grpcHeaders, ...(random.chance(0.15) ? random.pick(oddHeaders) : {}) }
    const connection = this.#connected()
    return new Promise(resolve => {
      const id = connection.call(wrongPath, headers, () => {
        clearTimeout(timer)
        resolve()
      })
      const timer = setTimeout(() => connection.reset(id, random.below(14)), 5 + random.below(150))
      for (const bytes of this.#body(randomMessage(random, method.input))) connection.write(id, bytes)
      const ending = random.below(10)
      if (ending < 6) connection.end(id)
      else if (ending < 8) connection.reset(id, random.below(14))
    })
  }

  close(): void {
    const { completed, resets } = this.stats
    this.#completed = completed
    this.#resets = resets
    this.#connection?.close()
    this.#connection = undefined
  }

  #connected(): RawConnection {
    const { random } = this
    if (this.#connection?.isClosed === true || random.chance(0.003)) this.close()
    if (this.#connection === undefined) {
      this.connects++
      this.#connection = new RawConnection(this.port, random.chance(0.2) ? { isReading: false } : {})
    }
    return this.#connection
  }

  /** Builds the request body. Most calls have one message; some have none or many. */
  #body(valid: Buffer): Buffer[] {
    const { random } = this
    const desired = random.chance(0.6) ? 1 : random.below(random.chance(0.9) ? 5 : 200)
    const count = Math.min(desired, 1 + Math.floor(bodyBytesMax / (valid.length + 1)))
    const messages = Array.from({ length: count }, () => this.#framed(this.#message(valid)))
    if (random.chance(0.3)) return messages
    // Split the data at a random offset rather than at a message boundary.
    const all = Buffer.concat(messages)
    const at = random.below(all.length + 1)
    return [all.subarray(0, at), random.chance(0.9) ? all.subarray(at) : Buffer.alloc(0)]
  }

  #message(valid: Buffer): Buffer {
    const { random } = this
    const kind = random.below(10)
    if (kind < 4) return valid
    if (kind < 8) return mutate(valid, random)
    return random.bytes(random.length(5_000))
  }

  #framed(message: Buffer): Buffer {
    const { random } = this
    const bytes = grpcMessage(message)
    if (random.chance(0.97)) return bytes
    const head = bytes.subarray(0, 5)
    switch (random.below(5)) {
      case 0:
        head[0] = random.below(256)
        return Buffer.concat([head, message])
      case 1:
        head.writeUInt32BE(random.pick([2 ** 32 - 1, 4 * 1024 * 1024 + 1, message.length + 1]), 1)
        return Buffer.concat([head, message])
      case 2:
        return Buffer.concat([Buffer.from([1]), head.subarray(1), message])
      case 3: {
        head[0] = 1
        head.writeUInt32BE(bomb.length, 1)
        return Buffer.concat([head, bomb])
      }
      default: {
        const oversized = 4 * 1024 * 1024 + 1
        head.writeUInt32BE(oversized, 1)
        return Buffer.concat([head, Buffer.alloc(random.chance(0.1) ? oversized : 1000)])
      }
    }
  }
}
