import type { StreamCall } from '../../src/wire/grpc/index.js'

/** Estimated memory use of a decoded instruction, as a multiple of its encoded size. */
const DECODED_FACTOR = 4
const ENTRY_BYTES = 128

/** Counts the memory held by a stream's registrations against its connection's memory budget, until the stream ends. */
export class RetainedInstructions {
  readonly #byName = new Map<string, number>()
  #identityBytes = 0

  constructor(private readonly call: Pick<StreamCall, 'occupy'>) {}

  /** Accounts for an instruction that carries the client's names or tags, which the server retains. Only the largest one is counted. */
  identify({ length }: Buffer): void {
    if (length <= this.#identityBytes) return
    this.call.occupy?.((length - this.#identityBytes) * DECODED_FACTOR)
    this.#identityBytes = length
  }

  /** Accounts for an instruction that registers `name`, in addition to earlier instructions for that name. */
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
