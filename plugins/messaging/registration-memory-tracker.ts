import type { StreamCall } from '../../src/wire/grpc/index.js'

/** Estimated memory use of a decoded instruction, as a multiple of its encoded size. */
const DECODED_FACTOR = 4
const ENTRY_BYTES = 128

/** Charges the memory used by a stream's registrations to the connection's memory budget. The charge lasts until the stream ends. */
export class RegistrationMemoryTracker {
  readonly #byName = new Map<string, number>()
  #identityBytes = 0

  constructor(private readonly call: Pick<StreamCall, 'memory'>) {}

  /** Charges for an instruction that carries the client's names or tags. Only the largest such instruction is counted. */
  identify({ length }: Buffer): void {
    if (length <= this.#identityBytes) return
    this.call.memory.charge((length - this.#identityBytes) * DECODED_FACTOR)
    this.#identityBytes = length
  }

  /** Charges for an instruction that registers `name`. Earlier charges for that name remain. */
  add(name: string, instruction: Buffer): void {
    const bytes = ENTRY_BYTES + instruction.length * DECODED_FACTOR
    this.identify(instruction)
    this.#byName.set(name, (this.#byName.get(name) ?? 0) + bytes)
    this.call.memory.charge(bytes)
  }

  replace(name: string, instruction: Buffer): void {
    this.remove(name)
    this.add(name, instruction)
  }

  remove(name: string): void {
    this.call.memory.charge(-(this.#byName.get(name) ?? 0))
    this.#byName.delete(name)
  }
}
