import { type Logger, reasonOf, SingleFlight } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { MessagingComponents } from '../components.js'
import { isSharedStore, type ProcessorIdentity, processorKey } from '../processor/processor-identity.js'
import type { ProcessorStatus } from '../processor/processor-status.js'
import { provenTokenPosition } from '../processor/segments.js'
import { eventNamesFor } from '../rules.js'
import { positionOfToken } from './processor-position.js'
import type { ProgressSources } from './progress-sources.js'
import { lastReports } from './unclaimed-segments.js'

/** A streaming event processor that has run in a context. Its name and application identify it. The cluster metadata stores it. */
export interface KnownProcessor {
  readonly name: string
  readonly application: string
  /** The first that it has reported. A processor that moves to another application is recognized by it. */
  readonly tokenStoreIdentifier: string
  /** Set if its clients may not control event processors. */
  readonly isRestricted?: true
  /** Set while it has no instance: the position at which it has stopped. */
  readonly position?: number
}

/** The known processors of all contexts. */
export interface KnownProcessors {
  of(context: string): readonly KnownProcessor[]
  /** Returns whether this node is the one that keeps a context's list up to date. None is during the upgrade from 0.5. */
  isKeeper(context: string): boolean
  /** Adds or replaces processors. Those that exceed the bounds of the list are left out. */
  save(context: string, processors: readonly KnownProcessor[]): Promise<void>
  forget(context: string, processor: KnownProcessor): Promise<void>
}

/** A known processor that has no instance. */
export interface AbsentProcessor extends KnownProcessor {
  readonly context: string
  /** The monotonic time at which this node has noticed the absence. A run without any progress does not restart it. */
  readonly sinceMs: number
  /** Where it has stopped. Unknown if no node has seen that, as when a single node fails together with the application. */
  readonly position?: number
  /** How many events it is behind. Unknown like `position`, unless the context has no events. */
  readonly lag: number | undefined
}

/** The last measurement of a processor, as far as it says where the processor would stop. */
interface Sighting extends ProcessorIdentity {
  readonly position: number
  readonly head: number
  readonly isFiltered: boolean
}

/** What this node remembers of a context's processors, by `knownKey`. */
interface Observation {
  readonly absent: Map<string, AbsentProcessor>
  /** The last absence of each processor that has returned, but has not got any further. */
  readonly relapsing: Map<string, AbsentProcessor>
  readonly sightings: Map<string, Sighting>
}

interface AbsentProcessorsDeps extends Pick<MessagingComponents, 'served' | 'clock'> {
  readonly sources: ProgressSources
  readonly log: Logger
  /** Returns undefined without a cluster. */
  readonly getKnown: () => KnownProcessors | undefined
}

/** Finds the processors that have lost all their instances. Nobody reports on those, so the cluster has to remember that they exist. */
export class AbsentProcessors {
  #contexts = new Map<string, Observation>()
  readonly #saving = new SingleFlight<void>()

  constructor(private readonly deps: AbsentProcessorsDeps) {}

  list(): AbsentProcessor[] {
    return [...this.#contexts].flatMap(([context, { absent }]) =>
      (this.deps.getKnown()?.of(context) ?? []).flatMap(known => absent.get(knownKey(known)) ?? [])
    )
  }

  /** Discards the positions that this node has observed in a context. */
  forget(context: string): void {
    this.#contexts.delete(context)
  }

  /** Forgets an absent processor, until it runs again. Rejects with AXONIQ-2800 if none has this name. */
  async dismiss(context: string, name: string): Promise<void> {
    const found = this.list().filter(one => one.context === context && one.name === name)
    if (found.length === 0)
      throw new ServerError(
        'AXONIQ-2800',
        `Context ${context} has no event processor ${name} without instances. Run "myelin processors" to list them.`
      )
    for (const processor of found) await this.deps.getKnown()!.forget(context, processor)
  }

  /** Compares the streaming processors of all nodes with the known ones. Never rejects. */
  async observe(
    statuses: readonly ProcessorStatus[],
    sightingOf: (status: ProcessorStatus) => Sighting | undefined
  ): Promise<void> {
    const { served, log } = this.deps
    const byContext = Map.groupBy(statuses, ({ context }) => context)
    const changes = new Map<string, KnownProcessor[]>()
    this.#contexts = new Map([...this.#contexts].filter(([context]) => served.nodesOf(context)))
    // A context that cannot be read has findings of its own.
    await Promise.allSettled(
      served.contexts.map(async context => {
        const changed = await this.#observeContext(context, byContext.get(context) ?? [], sightingOf)
        if (changed.length > 0) changes.set(context, changed)
      })
    )
    // Not awaited, because `_admin` may have no leader. The next round finds the same changes.
    void this.#saving.run(async () => {
      for (const [context, changed] of changes)
        await this.deps
          .getKnown()!
          .save(context, changed)
          .catch(error =>
            log.debug({ context, reason: reasonOf(error) }, 'failed to store processors; will retry')
          )
    })
  }

  /** Returns the processors that this node has to store. */
  async #observeContext(
    context: string,
    statuses: readonly ProcessorStatus[],
    sightingOf: (status: ProcessorStatus) => Sighting | undefined
  ): Promise<KnownProcessor[]> {
    const known = this.deps.getKnown()!
    const before = this.#contexts.get(context)
    const runsOf = indexRuns(statuses)
    const unknown = new Set(statuses)
    const sightings = new Map<string, Sighting>()
    const relapsing = new Map<string, AbsentProcessor>()
    const missing: KnownProcessor[] = []
    const changed: KnownProcessor[] = []
    for (const processor of known.of(context)) {
      const running = runsOf(processor)
      const sighting = (running[0] && sightingOf(running[0])) ?? before?.sightings.get(knownKey(processor))
      if (sighting !== undefined) sightings.set(knownKey(processor), sighting)
      const absence = before?.absent.get(knownKey(processor)) ?? before?.relapsing.get(knownKey(processor))
      if (absence !== undefined && (running.length === 0 || !hasRecovered(sighting, absence)))
        relapsing.set(knownKey(processor), absence)
      for (const status of running) unknown.delete(status)
      const { position, ...returned } = processor
      if (running.length === 0) missing.push(processor)
      else if (position !== undefined) changed.push(returned)
    }
    const absent = new Map<string, AbsentProcessor>()
    if (missing.length > 0) {
      const stops = await this.#findStops(context, missing, sightings)
      for (const [i, processor] of missing.entries()) {
        const { position, lag } = stops[i]!
        const sinceMs = relapsing.get(knownKey(processor))?.sinceMs ?? this.deps.clock.monotonicMs()
        absent.set(knownKey(processor), {
          ...processor,
          context,
          sinceMs,
          lag,
          ...(position !== undefined && { position })
        })
        if (processor.position === undefined && position !== undefined)
          changed.push({ ...processor, position })
      }
    }
    this.#contexts.set(context, { absent, relapsing, sightings })
    if (!known.isKeeper(context)) return []
    // A restricted client must not replace the record of one that is not.
    const stored = new Set(known.of(context).map(knownKey))
    const added = [...unknown].map(toKnown).filter(one => !one.isRestricted || !stored.has(knownKey(one)))
    return [...changed, ...added]
  }

  /** Returns the first event that each processor has yet to handle, and its lag. */
  async #findStops(context: string, processors: readonly KnownProcessor[], sightings: Map<string, Sighting>) {
    const { sources, served } = this.deps
    const positions: (number | undefined)[] = []
    for (const processor of processors)
      positions.push(processor.position ?? (await this.#lastPosition(sightings.get(knownKey(processor)))))
    const lookups = processors.map(({ name }, i) => ({
      position: positions[i] ?? 0,
      events: sources.isDcb(context) ? eventNamesFor(served.rules(context), name) : []
    }))
    const { head, found } = await sources.read({ context, isLinearizable: false, lookups })
    return found.map(({ position }, i) =>
      positions[i] === undefined && position < head
        ? { position: undefined, lag: undefined }
        : { position, lag: head - position }
    )
  }

  /** The processor may have advanced after it was last measured. */
  async #lastPosition(sighting: Sighting | undefined): Promise<number | undefined> {
    if (sighting === undefined) return undefined
    const token = provenTokenPosition(lastReports(await this.deps.sources.history(sighting)))
    return Math.max(sighting.position, positionOfToken(token ?? 0, sighting.isFiltered))
  }
}

function hasRecovered(sighting: Sighting | undefined, { position = -1 }: AbsentProcessor): boolean {
  return sighting === undefined || sighting.position > position || sighting.position >= sighting.head
}

export function knownKey({ name, application }: Pick<KnownProcessor, 'name' | 'application'>): string {
  return JSON.stringify([name, application])
}

/** Returns a function that finds the statuses of a known processor. Its application counts too, because an in-memory store changes its id. */
function indexRuns(statuses: readonly ProcessorStatus[]): (known: KnownProcessor) => ProcessorStatus[] {
  const byStore = Map.groupBy(statuses.filter(isSharedStore), processorKey)
  const byApplication = new Map<string, Set<ProcessorStatus>>()
  for (const status of statuses)
    for (const { client } of status.instances) {
      const key = knownKey({ name: status.name, application: client.componentName })
      byApplication.getOrInsertComputed(key, () => new Set()).add(status)
    }
  const context = statuses[0]?.context ?? ''
  return known =>
    [
      ...(byStore.get(processorKey({ ...known, context })) ?? []),
      ...(byApplication.get(knownKey(known)) ?? [])
    ].filter(({ isRestricted }) => !isRestricted || known.isRestricted)
}

function toKnown({ name, tokenStoreIdentifier, instances, isRestricted }: ProcessorStatus): KnownProcessor {
  const application = instances[0]!.client.componentName
  return { name, application, tokenStoreIdentifier, ...(isRestricted && { isRestricted }) }
}
