const PROBES_MAX = 16

/**
 * Closed links that are waiting to be reopened. A peer rejects every link while it is starting, and retrying all links at once would slow
 * its startup. Only a few links per peer are therefore retried at a time, until the peer accepts a link.
 */
export class LinkRetryQueue {
  /** For each node, the contexts whose links have closed, in closing order. No set is empty. */
  readonly #byNode = new Map<string, Set<string>>()

  add(context: string, node: string): void {
    this.#byNode.set(node, (this.#byNode.get(node) ?? new Set<string>()).add(context))
  }

  has(context: string, node: string): boolean {
    return this.#byNode.get(node)?.has(context) === true
  }

  /** Dequeues the `PROBES_MAX` oldest links of each node, which allows those links to be retried. */
  releaseProbes(): void {
    for (const [node, contexts] of this.#byNode) {
      for (const context of [...contexts].slice(0, PROBES_MAX)) contexts.delete(context)
      if (contexts.size === 0) this.#byNode.delete(node)
    }
  }

  releaseAll(node: string): void {
    this.#byNode.delete(node)
  }
}
