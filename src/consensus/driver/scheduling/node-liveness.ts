/**
 * Tracks which nodes have recently sent a message for any group. It counts ticks instead of time, so that a blocked event loop does not
 * make other nodes appear dead.
 */
export class NodeLiveness {
  readonly #silentTicks = new Map<string, number>()

  constructor(private readonly silentTicksMax: number) {}

  recordContact(node: string): void {
    this.#silentTicks.set(node, 0)
  }

  isLive(node: string | undefined): boolean {
    return node !== undefined && this.#silentTicks.has(node)
  }

  tick(): void {
    for (const [node, ticks] of this.#silentTicks) {
      if (ticks < this.silentTicksMax) this.#silentTicks.set(node, ticks + 1)
      else this.#silentTicks.delete(node)
    }
  }
}
