const PROBES_MAX = 16

/**
 * Links that wait to be opened again. A node that is starting refuses all of them, which would slow its start down. So only a few
 * are tried at a time, until the node accepts one.
 */
export class ClosedLinks {
  /** The contexts of each node, in the order in which their links were closed. No set is empty. */
  readonly #byNode = new Map<string, Set<string>>()

  add(context: string, node: string): void {
    this.#byNode.set(node, (this.#byNode.get(node) ?? new Set<string>()).add(context))
  }

  has(context: string, node: string): boolean {
    return this.#byNode.get(node)?.has(context) === true
  }

  /** Ends the wait of the oldest links of each node. */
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
