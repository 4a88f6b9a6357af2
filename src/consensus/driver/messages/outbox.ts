import type { Message } from '../../core/index.js'
import type { GroupMessage, Transport } from '../../ports.js'

/** Batches the outgoing messages of one loop iteration into a single transport call per node. */
export class Outbox {
  readonly #byNode = new Map<string, GroupMessage[]>()

  constructor(private readonly transport: Transport | undefined) {}

  add(node: string, group: number, message: Message): void {
    const waiting = this.#byNode.get(node)
    if (waiting === undefined) this.#byNode.set(node, [{ group, message }])
    else waiting.push({ group, message })
  }

  flush(): void {
    if (this.#byNode.size === 0) return
    for (const [node, messages] of this.#byNode) this.transport?.send(node, messages)
    this.#byNode.clear()
  }
}
