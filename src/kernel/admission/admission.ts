import { type Clock, systemClock } from '../clock.js'
import { defaultNumber } from '../config/defaults.js'
import { token } from '../di/token.js'
import { type Health, type HealthCheck, healthOf, type Problem } from '../health.js'
import type { Logger } from '../logger.js'
import { lruCache } from '../lru-cache.js'
import { counter, diagnostic, gauge, type Measurement, type MetricsSource } from '../measurements.js'
import type { Settings } from '../settings.js'
import type { Owner } from './account.js'
import type { ResourceOptions } from './policy.js'
import type { Reservation } from './reservation.js'
import { type OverloadListener, SharedResource } from './shared-resource.js'

export interface AdmissionOptions {
  readonly memoryBytesMax: number
  readonly sharePercent: ResourceOptions['sharePercent']
  readonly clock: Clock
  readonly log?: Pick<Logger, 'warn'>
}

/** How often one context has reached the limit of one resource. */
interface Overload {
  readonly resource: string
  readonly context: string
  refused: number
  evicted: number
  /** The latest message to a client, and its monotonic time. */
  reason: string
  lastMs: number
  loggedMs: number
}

const MEMORY_PROPERTY = 'myelin.admission.memory-max'
/** Stands for all usage outside a context in metrics and logs, because the names of such accounts contain the names of callers. */
export const NO_CONTEXT = '<none>'
/** The owner of memory that the server needs in order to serve clients, but holds for none in particular. It reduces what they may use. */
export const SERVER_OWNER: Owner = { context: '<server>', caller: '', client: '' }
const OVERLOADS_MAX = 1000
const REPORTED_MS = 30_000
const LOG_INTERVAL_MS = 60_000

/** The node's admission control: the resources that clients compete for, with their metrics and logging. See README.md. */
export class AdmissionControl implements MetricsSource, HealthCheck {
  readonly name = 'admission'
  /** The memory that is held on behalf of clients, in bytes. */
  readonly memory: SharedResource
  readonly #resources = new Map<string, SharedResource>()
  readonly #overloads = lruCache<string, Overload>(OVERLOADS_MAX)
  readonly #options: AdmissionOptions

  /** Options that are omitted have the defaults of their properties. */
  constructor(options: Partial<AdmissionOptions> = {}) {
    this.#options = { ...readAdmissionOptions({ number: defaultNumber }), clock: systemClock, ...options }
    const max = this.#options.memoryBytesMax
    this.memory = this.#add({ name: 'memory', unit: 'bytes', max, property: MEMORY_PROPERTY })
  }

  /** Creates a resource that is counted in slots, such as processes or connections. It replaces any earlier one of the same name. */
  slots(options: Omit<ResourceOptions, 'unit' | 'sharePercent'>): SharedResource {
    return this.#add({ ...options, unit: 'slots' })
  }

  /** Reports the contexts that have recently reached a limit. Usage outside a context is left out, because anyone can cause it. */
  check(): Health {
    const sinceMs = this.#options.clock.monotonicMs() - REPORTED_MS
    const recent = [...this.#overloads.values()].filter(
      ({ context, lastMs }) => lastMs > sinceMs && context !== NO_CONTEXT
    )
    const problems = recent.map(
      ({ resource, context, reason }): Problem => ({
        kind: 'limitReached',
        severity: 'degraded',
        context,
        title: `Calls in context ${context} have reached a limit for ${resource}`,
        meaning: `The last one failed with: ${reason.replace(/\.$/, '')}`,
        remedy: 'Fix the client that holds so much, or raise the limit. To list the clients, run',
        command: ['clients']
      })
    )
    return healthOf(problems)
  }

  *measurements(): Iterable<Measurement> {
    for (const [resource, { options, node }] of this.#resources) {
      const what = 'Limit of a shared resource on this node: bytes of memory, or a number of slots'
      yield gauge('myelin.admission.limit', what, options.max, { resource })
      const usage = new Map([[NO_CONTEXT, 0]])
      for (const { name, used } of node.children.values())
        if (used > 0) usage.set(labelOf(name), (usage.get(labelOf(name)) ?? 0) + used)
      for (const [context, used] of usage)
        yield gauge('myelin.admission.used', 'Usage of a shared resource', used, { resource, context })
    }
    yield diagnostic(
      gauge(
        'myelin.admission.memory',
        'Memory held on behalf of all clients',
        this.memory.used - (this.memory.node.children.get(SERVER_OWNER.context)?.used ?? 0),
        {},
        'bytes'
      )
    )
    yield diagnostic(
      gauge('myelin.admission.waiting', 'Reads that are waiting for memory', this.memory.waiting)
    )
    for (const { resource, context, refused, evicted } of this.#overloads.values()) {
      const tags = { resource, context }
      yield counter('myelin.admission.refused', 'Requests refused with AXONIQ-1900', refused, tags)
      yield counter('myelin.admission.evicted', 'Calls that were ended to free memory', evicted, tags)
    }
  }

  #add(options: Omit<ResourceOptions, 'sharePercent'>): SharedResource {
    const { clock, sharePercent } = this.#options
    const record: OverloadListener = (kind, context, reason) =>
      this.#record(this.#overloadOf(options.name, labelOf(context)), kind, reason)
    const resource = new SharedResource({ ...options, sharePercent }, clock, record)
    this.#resources.set(options.name, resource)
    // A counter that appears only with its first increment would hide that increment from Prometheus's `rate`.
    this.#overloadOf(options.name, NO_CONTEXT)
    return resource
  }

  #overloadOf(resource: string, context: string): Overload {
    const key = `${resource}/${context}`
    const never = Number.NEGATIVE_INFINITY
    const overload = this.#overloads.get(key) ?? {
      resource,
      context,
      refused: 0,
      evicted: 0,
      reason: '',
      lastMs: never,
      loggedMs: never
    }
    this.#overloads.set(key, overload)
    return overload
  }

  #record(overload: Overload, kind: 'refused' | 'evicted', reason: string): void {
    overload[kind]++
    overload.reason = reason
    overload.lastMs = this.#options.clock.monotonicMs()
    if (overload.lastMs - overload.loggedMs < LOG_INTERVAL_MS) return
    overload.loggedMs = overload.lastMs
    const { context, refused, evicted } = overload
    this.#options.log?.warn({ context, refused, evicted, reason }, 'a client has reached a resource limit')
  }
}

export const Admission = token<AdmissionControl>('kernel/Admission@1')

const unlimited = new AdmissionControl({ memoryBytesMax: Number.MAX_SAFE_INTEGER }).memory

/** Opens a reservation that is never refused or evicted, for work that is bounded by other means, such as the calls between nodes. */
export function unlimitedReservation(): Reservation {
  return unlimited.reserve({ context: NO_CONTEXT, caller: '', client: '' })
}

export function readAdmissionOptions(settings: Pick<Settings, 'number'>): Omit<AdmissionOptions, 'clock'> {
  return {
    memoryBytesMax: settings.number(MEMORY_PROPERTY),
    sharePercent: {
      context: settings.number('myelin.admission.context-percent'),
      caller: settings.number('myelin.admission.caller-percent'),
      client: settings.number('myelin.admission.client-percent')
    }
  }
}

function labelOf(context: string): string {
  return context.startsWith('<') ? NO_CONTEXT : context
}
