import type { StreamCall } from '../../src/wire/grpc/index.js'

/** Estimated memory of a decoded instruction, as a multiple of its bytes. */
const DECODED_FACTOR = 4
const ENTRY_BYTES = 128

/** Counts what a client has registered on a stream towards the memory of its connection, until the stream ends. */
export class KeptInstructions {
  readonly #byName = new Map<string, number>()
  #identityBytes = 0

  constructor(private readonly call: Pick<StreamCall, 'occupy'>) {}

  /** An instruction with the names or tags of the client, which stay. The largest one counts. */
  identify({ length }: Buffer): void {
    if (length <= this.#identityBytes) return
    this.call.occupy?.((length - this.#identityBytes) * DECODED_FACTOR)
    this.#identityBytes = length
  }

  /** An instruction that registers something under `name`, beside what is there. */
  add(name: string, instruction: Buffer): void {
    const bytes = ENTRY_BYTES + instruction.length * DECODED_FACTOR
    this.identify(instruction)
    this.#byName.set(name, (this.#byName.get(name) ?? 0) + bytes)
    this.call.occupy?.(bytes)
  }

  replace(name: string, instruction: Buffer): void {
    this.remove(name)
    this.add(name, instruction)
  }

  remove(name: string): void {
    this.call.occupy?.(-(this.#byName.get(name) ?? 0))
    this.#byName.delete(name)
  }
}
