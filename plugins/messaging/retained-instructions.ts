import type { StreamCall } from '../../src/wire/grpc/index.js'

/** Estimated memory use of a decoded instruction, as a multiple of its encoded size. */
const DECODED_FACTOR = 4
const ENTRY_BYTES = 128

/** Charges the memory that a stream's registrations hold to the memory budget of the connection, until the stream ends. */
export class RetainedInstructions {
  readonly #byName = new Map<string, number>()
  #identityBytes = 0

  constructor(private readonly call: Pick<StreamCall, 'occupy'>) {}

  /** Accounts for the client's names or tags, which the server retains. Only the largest instruction that carries them is counted. */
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
