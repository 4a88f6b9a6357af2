import { type Clock, type Logger, reasonOf, SingleFlight, type Timer } from '../../kernel/index.js'
import type { FileSystem } from '../../storage/index.js'

export interface DiskGuardOptions {
  readonly fs: FileSystem
  readonly clock: Clock
  readonly log: Logger
  readonly directories: readonly string[]
  /** myelin.storage.free-bytes-min */
  readonly freeBytesMin: number
}

const CHECK_INTERVAL_MS = 1000

/**
 * Refuses new writes before the disk is full, so that running ones can finish. Reads still work, and writes are accepted again as soon as
 * enough space is free.
 */
export class DiskGuard {
  #refusal: string | undefined
  #timer: Timer | undefined
  readonly #checking = new SingleFlight()

  constructor(private readonly options: DiskGuardOptions) {}

  /** The reason why writes are refused now; undefined when they are accepted. */
  get refusal(): string | undefined {
    return this.#refusal
  }

  async start(): Promise<void> {
    await this.check()
    this.#timer = this.options.clock.every(CHECK_INTERVAL_MS, () => void this.check())
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Joins a check that is under way: each occupies a thread for as long as a network disk does not answer. */
  check(): Promise<void> {
    return this.#checking.run(() => this.#check())
  }

  async #check(): Promise<void> {
    let refusal: string | undefined
    for (const directory of this.options.directories) refusal ??= await this.#checkDirectory(directory)
    if ((refusal === undefined) !== (this.#refusal === undefined)) {
      if (refusal === undefined)
        this.options.log.info('the disk has enough free space again: events are accepted')
      else this.options.log.error({ reason: refusal }, 'events are refused')
    }
    this.#refusal = refusal
  }

  async #checkDirectory(directory: string): Promise<string | undefined> {
    const { fs, freeBytesMin } = this.options
    try {
      const free = await fs.freeBytes(directory)
      if (free >= freeBytesMin) return undefined
      return `The disk of ${directory} has ${free} bytes left, less than myelin.storage.free-bytes-min (${freeBytesMin}): free some space. Reads still work`
    } catch (error) {
      return `The free space of ${directory} cannot be read: ${reasonOf(error)}`
    }
  }
}
