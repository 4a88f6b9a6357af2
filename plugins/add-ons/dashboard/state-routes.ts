import { Type } from '../../../src/api/index.js'
import {
  diagnostic,
  gauge,
  type Measurement,
  type MetricsSource,
  type Owner,
  type Scheduler
} from '../../../src/kernel/index.js'
import {
  BadRequest,
  defineRoute,
  type HttpResponse,
  type HttpRoute,
  type HttpRoutes,
  type RouteRequest
} from '../../../src/wire/index.js'
import type { State } from './state.js'
import type { StatsCollector } from './stats-collector.js'
import { buildUserState, type StateSources } from './user-state.js'

const STREAMS_MAX = 100
/** The stream ends after this many states. The browser then opens a new stream, so the server checks the user's session again. */
const STATES_PER_STREAM = 60
/** `X-Accel-Buffering` tells nginx to forward each event immediately. */
const HEADERS = { 'Cache-Control': 'no-store', 'X-Accel-Buffering': 'no' }
const StateQuery = Type.Object({
  details: Type.Optional(Type.Boolean({ description: 'Include all clients and handlers', examples: [false] }))
})
const COMMON = { method: 'GET', operation: 'AUTHENTICATED', query: StateQuery } as const
const EXAMPLE = { node: 'node-1', health: { severity: 'works', findings: [] } }

type StateRequest = RouteRequest<unknown, typeof StateQuery>

/** Serves the cluster state to the dashboard, as a single response or as a stream. */
export class StateRoutes implements HttpRoutes, MetricsSource {
  readonly routes: readonly HttpRoute[] = [
    defineRoute({
      ...COMMON,
      path: '/internal/dashboard/state',
      summary: 'Get the cluster state that the dashboard shows to the caller',
      responses: {
        200: {
          description: 'Health report, nodes, contexts, applications and event processors',
          schema: Type.Unsafe<State>({ type: 'object' }),
          example: EXAMPLE
        }
      },
      handle: async request => ({ headers: HEADERS, json: await this.#state(request) })
    }),
    defineRoute({
      ...COMMON,
      path: '/internal/dashboard/stream',
      summary: 'Stream the cluster state for one minute, with one update per second',
      responses: {
        200: {
          description: 'One server-sent event per state',
          type: 'text/event-stream',
          schema: Type.String({ examples: [`data:${JSON.stringify(EXAMPLE)}\n\n`] })
        },
        429: { description: 'Too many streams are open' }
      },
      handle: request => this.#open(request)
    })
  ]
  /** The caller of each open stream. */
  readonly #streams = new Set<Owner>()

  constructor(
    private readonly sources: StateSources,
    private readonly collector: StatsCollector,
    private readonly scheduler: Scheduler,
    private readonly streamsMax = STREAMS_MAX
  ) {}

  *measurements(): Iterable<Measurement> {
    yield diagnostic(
      gauge(
        'myelin.dashboard.streams',
        'Number of dashboards that are streaming the cluster state',
        this.#streams.size
      )
    )
  }

  #open(request: StateRequest): HttpResponse<never> {
    const owner = { ...request.memory.owner }
    const own = [...this.#streams].filter(({ caller }) => caller === owner.caller).length
    // A caller gets half of what the others leave free.
    if (this.#streams.size + own >= this.streamsMax)
      throw new BadRequest(
        `This node is already streaming to ${this.#streams.size} dashboards, of which ${own} are yours. Poll /internal/dashboard/state instead`,
        429
      )
    request.signal.throwIfAborted()
    this.#streams.add(owner)
    request.signal.addEventListener('abort', () => this.#streams.delete(owner))
    return { headers: HEADERS, type: 'text/event-stream', body: this.#states(request) }
  }

  /** Produces a state only when the connection can accept one. A slow reader therefore misses some states instead of building a backlog. */
  async *#states(request: StateRequest): AsyncGenerator<Buffer> {
    for (let sent = 0; sent < STATES_PER_STREAM && !request.signal.aborted; sent++) {
      // A string that waits for the socket would be held twice, and freed only by a full collection.
      yield Buffer.from(`data:${JSON.stringify(await this.#state(request))}\n\n`)
      await this.collector.roundExpired()
    }
  }

  async #state({ rights, query, memory, signal }: StateRequest): Promise<State> {
    const stats = await this.collector.latest()
    // All requests of a round resume together, and a state can be megabytes long.
    await this.scheduler.nextTurn(memory.owner, signal)
    return buildUserState(this.sources, stats, { rights, wantsDetails: query.details === true })
  }
}
