import { reasonOf, SingleFlight, type Timer } from '../../kernel/index.js'
import type { CoreDeps } from '../core/event-store-options.js'

export interface DiskGuardOptions extends Pick<CoreDeps, 'fs' | 'clock' | 'log'> {
  readonly directories: readonly string[]
  /** Free space, in bytes, below which writes are rejected (myelin.storage.free-bytes-min). */
  readonly freeBytesMin: number
}

const CHECK_INTERVAL_MS = 1000

/**
 * Rejects new writes before the disk fills up, so that in-flight writes can finish. Reads are unaffected, and writes are accepted again as
 * soon as there is enough free space.
 */
export class DiskGuard {
  #refusal: string | undefined
  #timer: Timer | undefined
  readonly #checking = new SingleFlight()

  constructor(private readonly options: DiskGuardOptions) {}

  /** The reason why writes are currently rejected, or undefined if they are accepted. */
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

  /** Checks the free space. Concurrent calls share one check, because on an unresponsive network disk every check would block a thread. */
  check(): Promise<void> {
    return this.#checking.run(() => this.#check())
  }

  async #check(): Promise<void> {
    let refusal: string | undefined
    for (const directory of this.options.directories) refusal ??= await this.#checkDirectory(directory)
    if ((refusal === undefined) !== (this.#refusal === undefined)) {
      if (refusal === undefined) this.options.log.info('enough disk space is free again; accepting events')
      else this.options.log.error({ reason: refusal }, 'rejecting new events')
    }
    this.#refusal = refusal
  }

  async #checkDirectory(directory: string): Promise<string | undefined> {
    const { fs, freeBytesMin } = this.options
    try {
      const free = await fs.freeBytes(directory)
      if (free >= freeBytesMin) return undefined
      return `The disk that holds ${directory} has only ${free} bytes free, which is below myelin.storage.free-bytes-min (${freeBytesMin}). Free up disk space. Reads still work`
    } catch (error) {
      return `Cannot determine the free disk space for ${directory}: ${reasonOf(error)}`
    }
  }
}
