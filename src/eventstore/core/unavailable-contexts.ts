import { type Logger, reasonOf } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { ContextDefinition } from './event-store-options.js'

type ContextName = Pick<ContextDefinition, 'name' | 'group'>

interface Outage {
  readonly group: number
  /** `damaged`: its data is corrupt, and is left as it is. `failed`: an I/O error has stopped it, and it may be reopened. */
  readonly kind: 'damaged' | 'failed'
  readonly reason: string
}

/** The contexts that this node stores and does not serve, and why. The group tells a context from an earlier one of the same name. */
export class UnavailableContexts {
  /** How often an I/O error has stopped a context since the start. Attempts to reopen it do not count. */
  failureCount = 0
  /** Called when an I/O error has stopped a context. */
  onFailure: () => void = () => {}
  readonly #outages = new Map<string, Outage>()

  constructor(private readonly log: Logger) {}

  /** The reasons by context name. */
  list(kind: Outage['kind']): ReadonlyMap<string, string> {
    const outages = [...this.#outages].filter(([, outage]) => outage.kind === kind)
    return new Map(outages.map(([name, { reason }]) => [name, reason]))
  }

  is(kind: Outage['kind'], { name, group }: ContextName): boolean {
    const outage = this.#outages.get(name)
    return outage?.group === group && outage.kind === kind
  }

  /** The error that clients of the context get; undefined if it is not listed here. */
  errorOf(name: string): ServerError | undefined {
    const outage = this.#outages.get(name)
    if (outage === undefined) return undefined
    if (outage.kind === 'damaged') return new ServerError('AXONIQ-9000', outage.reason)
    return new ServerError(
      'AXONIQ-9100',
      `Context ${name} has stopped on this node, because its event storage has failed: ${outage.reason}. It resumes by itself when the storage works again`
    )
  }

  markDamaged({ name, group }: ContextName, reason: string): void {
    this.#outages.set(name, { group, kind: 'damaged', reason })
    this.log.error({ context: name, reason }, 'the context refuses all calls, because its data is damaged')
  }

  markFailed(context: ContextName, error: unknown): void {
    const { name, group } = context
    if (!this.is('failed', context)) {
      this.failureCount++
      this.log.error(
        { context: name, error },
        'the context stops on this node, because its event storage has failed. It resumes when the storage works again'
      )
    }
    this.#outages.set(name, { group, kind: 'failed', reason: reasonOf(error) })
    this.onFailure()
  }

  clear({ name, group }: ContextName): void {
    if (this.#outages.get(name)?.group === group) this.#outages.delete(name)
  }
}
