export interface PermitGrantOptions {
  /** Number of permits granted at the start. */
  readonly initial: number
  /** Number of permits added by each renewal. */
  readonly renewal: number
  /** Number of remaining permits at which a renewal is sent. */
  readonly threshold: number
}

/** The receiving side of flow control between nodes: grants permits to a remote `PermitQueue` as its messages arrive. */
export class PermitGranter {
  #remaining = 0

  constructor(
    private readonly options: PermitGrantOptions,
    private readonly grant: (permits: number) => void
  ) {}

  start(): void {
    this.#issue(this.options.initial)
  }

  /** Consumes one permit for a message that has reached its handler's queue. Grants more permits when only `threshold` remain. */
  consume(): void {
    this.#remaining--
    if (this.#remaining <= this.options.threshold) this.#issue(this.options.renewal)
  }

  #issue(permits: number): void {
    this.#remaining += permits
    this.grant(permits)
  }
}
