import { ServerError } from '../../../src/wire/index.js'
import type { Evaluator } from './evaluator.js'

type MonitoredProcess = Pick<Evaluator, 'kill' | 'onMemory'>

interface Entry {
  readonly evaluator: MonitoredProcess
  readonly context: string
  /** The resident set size beyond `BASE_BYTES`. */
  grownBytes: number
}

/** What a process needs for an ordinary query. The limits on the number of processes bound this part. */
const BASE_BYTES = 64 * 2 ** 20

/**
 * Bounds the total memory of search and filter processes. Beyond their base size, those of one context may together grow by
 * `myelin.search.memory-max`, and those of the node by twice that. Memory is measured rather than reserved, so the limit is enforced by
 * killing the largest process of the largest context, whose step then rejects with AXONIQ-1900.
 */
export class MemoryMonitor {
  readonly #entries = new Map<MonitoredProcess, Entry>()

  constructor(private readonly contextBytesMax: number) {}

  /** Counts a process against a context until `remove` is called. */
  add(evaluator: MonitoredProcess, context: string): void {
    const entry = { evaluator, context, grownBytes: 0 }
    this.#entries.set(evaluator, entry)
    evaluator.onMemory = rssBytes => {
      entry.grownBytes = Math.max(0, rssBytes - BASE_BYTES)
      if (entry.grownBytes > 0) this.#enforce()
    }
  }

  remove(evaluator: MonitoredProcess): void {
    evaluator.onMemory = undefined
    this.#entries.delete(evaluator)
  }

  #enforce(): void {
    const entries = [...this.#entries.values()].sort((a, b) => b.grownBytes - a.grownBytes)
    const totals = new Map<string, number>()
    for (const { context, grownBytes } of entries)
      totals.set(context, (totals.get(context) ?? 0) + grownBytes)
    const [context, contextBytes] = [...totals].reduce((most, next) => (next[1] > most[1] ? next : most))
    const nodeBytes = entries.reduce((sum, { grownBytes }) => sum + grownBytes, 0)
    const isContextFull = contextBytes > this.contextBytesMax
    if (!isContextFull && nodeBytes <= 2 * this.contextBytesMax) return
    const { evaluator } = entries.find(entry => entry.context === context)!
    const megabytes = Math.ceil(((isContextFull ? 1 : 2) * this.contextBytesMax) / 2 ** 20)
    this.remove(evaluator)
    evaluator.kill(
      new ServerError(
        'AXONIQ-1900',
        `The searches and filters of ${isContextFull ? `context ${context}` : 'this node'} together need more than ${megabytes} MB of memory. Run fewer large searches at a time, or increase myelin.search.memory-max`
      )
    )
  }
}
