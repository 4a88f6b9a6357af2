import type { StreamCall } from '../../src/wire/grpc/index.js'

/** The memory of an instruction's texts, as a multiple of its size: strings take up to two bytes per byte, and some are copied into keys. */
const DECODED_FACTOR = 4
/** The memory of a registration without its texts, including its route. */
const ENTRY_BYTES = 1024
const TAG_BYTES = 128

/** Charges the memory used by a stream's registrations to the connection's memory budget. The charge lasts until the stream ends. */
export class RegistrationMemoryTracker {
  readonly #byName = new Map<string, number>()
  #identityBytes = 0

  constructor(private readonly call: Pick<StreamCall, 'memory'>) {}

  /** Charges `bytes`, or releases them if negative. */
  readonly charge = (bytes: number): void => {
    this.call.memory.charge(bytes)
  }

  /** Charges for an instruction that carries the client's names or tags. Only the largest such instruction is counted. */
  identify({ length }: Buffer, tags = 0): void {
    const bytes = ENTRY_BYTES + length * DECODED_FACTOR + tags * TAG_BYTES
    if (bytes <= this.#identityBytes) return
    this.charge(bytes - this.#identityBytes)
    this.#identityBytes = bytes
  }

  /** Charges for an instruction that registers `name`. Earlier charges for that name remain. */
  add(name: string, instruction: Buffer): void {
    const bytes = ENTRY_BYTES + instruction.length * DECODED_FACTOR
    this.identify(instruction)
    this.#byName.set(name, (this.#byName.get(name) ?? 0) + bytes)
    this.charge(bytes)
  }

  replace(name: string, instruction: Buffer): void {
    this.remove(name)
    this.add(name, instruction)
  }

  remove(name: string): void {
    this.charge(-(this.#byName.get(name) ?? 0))
    this.#byName.delete(name)
  }
}
