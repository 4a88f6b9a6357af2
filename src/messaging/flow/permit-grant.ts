export interface PermitGrantOptions {
  /** Number of permits granted at the start. */
  readonly initial: number
  /** Number of permits added by each renewal. */
  readonly renewal: number
  /** Number of remaining permits at which a renewal is sent. */
  readonly threshold: number
}

/** The receiving side of flow control between nodes: grants permits to a remote `PermitQueue` as its messages arrive. */
export class PermitGrant {
  #left = 0

  constructor(
    private readonly options: PermitGrantOptions,
    private readonly grant: (permits: number) => void
  ) {}

  begin(): void {
    this.#give(this.options.initial)
  }

  /** Consumes one permit for a message that has reached its handler's queue, and renews the grant at the threshold. */
  used(): void {
    this.#left--
    if (this.#left <= this.options.threshold) this.#give(this.options.renewal)
  }

  #give(permits: number): void {
    this.#left += permits
    this.grant(permits)
  }
}
