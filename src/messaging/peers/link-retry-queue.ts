const PROBES_MAX = 16

/**
 * Closed links that are waiting to be reopened. A starting node rejects every link, and retrying all of them at once would slow its
 * startup. Only a few links per node are therefore retried at a time, until the node accepts one.
 */
export class LinkRetryQueue {
  /** The contexts of the closed links by node, in the order in which they closed. No set is empty. */
  readonly #byNode = new Map<string, Set<string>>()

  add(context: string, node: string): void {
    this.#byNode.set(node, (this.#byNode.get(node) ?? new Set<string>()).add(context))
  }

  has(context: string, node: string): boolean {
    return this.#byNode.get(node)?.has(context) === true
  }

  /** Releases the `PROBES_MAX` oldest links of each node for another attempt. */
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
