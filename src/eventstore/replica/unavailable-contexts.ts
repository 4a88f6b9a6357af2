import { type Logger, reasonOf } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { ContextRef } from '../core/event-store-options.js'

interface Outage {
  readonly group: number
  /** `corrupt`: the data is corrupt and is left untouched. `failed`: an I/O error stopped the context, which may be reopened. */
  readonly kind: 'corrupt' | 'failed'
  readonly reason: string
}

/** Tracks the contexts that this node stores but does not serve, and why. */
export class UnavailableContexts {
  /** Number of times that an I/O error has stopped a context since startup. Failed attempts to reopen it are not counted. */
  failureCount = 0
  readonly #outages = new Map<string, Outage>()

  constructor(private readonly log: Logger) {}

  /** Returns the reason for each outage of one kind, by context name. */
  list(kind: Outage['kind']): ReadonlyMap<string, string> {
    const outages = [...this.#outages].filter(([, outage]) => outage.kind === kind)
    return new Map(outages.map(([name, { reason }]) => [name, reason]))
  }

  is(kind: Outage['kind'], { name, group }: ContextRef): boolean {
    const outage = this.#outages.get(name)
    return outage?.group === group && outage.kind === kind
  }

  /** Returns the error that the context's clients receive, or undefined if the context has no outage. */
  clientError(name: string): ServerError | undefined {
    const outage = this.#outages.get(name)
    if (outage === undefined) return undefined
    if (outage.kind === 'corrupt') return new ServerError('AXONIQ-9000', outage.reason)
    return new ServerError(
      'AXONIQ-9100',
      `Context ${name} has stopped on this node because its event storage failed: ${outage.reason}. It will resume automatically when the storage recovers`
    )
  }

  markCorrupt({ name, group }: ContextRef, reason: string): void {
    this.#outages.set(name, { group, kind: 'corrupt', reason })
    this.log.error({ context: name, reason }, 'context refuses all calls because its data is corrupt')
  }

  markFailed(context: ContextRef, error: unknown): void {
    const { name, group } = context
    if (!this.is('failed', context)) {
      this.failureCount++
      this.log.error(
        { context: name, error },
        'context stopped on this node because its event storage failed; it will resume when the storage recovers'
      )
    }
    this.#outages.set(name, { group, kind: 'failed', reason: reasonOf(error) })
  }

  /** Moves the outage of a context that has got another name. */
  rename(context: ContextRef, name: string): void {
    const outage = this.#outages.get(context.name)
    this.clear(context)
    if (outage?.group === context.group) this.#outages.set(name, outage)
  }

  clear({ name, group }: ContextRef): void {
    if (this.#outages.get(name)?.group === group) this.#outages.delete(name)
  }
}
