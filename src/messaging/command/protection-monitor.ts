import type { Handler } from '../handlers/handler.js'

/** A few commands may have nothing to store, or come from a caller that never retries. */
const SUCCESSES_MIN = 3
const COMMANDS_PER_HANDLER_MAX = 1000

/** What this node has seen of one command at one handler. */
interface Evidence {
  successes: number
  hasReceipt: boolean
  hasKey: boolean
}

/** Finds the applications whose configuration defeats an idempotency rule. The evidence lasts as long as the handler is connected. */
export class ProtectionMonitor {
  readonly #evidence = new WeakMap<Handler, Map<string, Evidence>>()

  /** Records a success. It calls `hasReceipt` only until the handler has produced its first receipt for the command. Never rejects. */
  async succeeded(
    handler: Handler,
    { name, lacksKey }: { readonly name: string; readonly lacksKey: boolean },
    hasReceipt: () => Promise<boolean>
  ): Promise<void> {
    const commands = this.#evidence.get(handler) ?? new Map<string, Evidence>()
    const evidence = commands.get(name) ?? { successes: 0, hasReceipt: false, hasKey: false }
    if (commands.size < COMMANDS_PER_HANDLER_MAX) this.#evidence.set(handler, commands.set(name, evidence))
    const isFound = evidence.hasReceipt || (await hasReceipt().catch(() => undefined))
    if (isFound !== undefined) evidence.successes++
    evidence.hasReceipt ||= isFound === true
    evidence.hasKey ||= !lacksKey
  }

  /** Yields the commands whose successes at this handler have all lacked a receipt, or the key that their rule names. */
  *unprotected(handler: Handler): Iterable<{ readonly name: string; readonly lacks: 'receipt' | 'key' }> {
    for (const [name, { successes, hasReceipt, hasKey }] of this.#evidence.get(handler) ?? [])
      if (successes >= SUCCESSES_MIN && !(hasReceipt && hasKey))
        yield { name, lacks: hasReceipt ? 'key' : 'receipt' }
  }
}
