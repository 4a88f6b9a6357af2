import { counter, gauge, type Measurement, type MetricsSource } from '../../src/kernel/index.js'
import {
  BadRequest,
  type HttpRequest,
  type HttpResponse,
  type HttpRoute,
  type HttpRoutes,
  type ParameterDescription
} from '../../src/wire/index.js'
import type { Gatherer } from './gatherer.js'
import type { State } from './state.js'
import { type StateSources, userState } from './user-state.js'

const STREAMS_MAX = 100
/** The page then opens a new stream, for which its login is checked again. */
const STATES_PER_STREAM = 60
/** The second header tells nginx to pass each event on at once. */
const HEADERS = { 'Cache-Control': 'no-store', 'X-Accel-Buffering': 'no' }
const DETAILS: ParameterDescription = {
  name: 'details',
  in: 'query',
  description: 'Adds the lists of all clients and handlers.',
  schema: { type: 'boolean' },
  example: false
}
const EXAMPLE = { node: 'node-1', verdict: { severity: 'works', findings: [] } }

/** Serves the state of the cluster to pages, once or as a stream. */
export class StateRoutes implements HttpRoutes, MetricsSource {
  readonly routes: readonly HttpRoute[] = [
    {
      method: 'GET',
      path: '/internal/dashboard/state',
      operation: 'AUTHENTICATED',
      description: {
        summary: 'The state of the cluster, as the dashboard shows it to the caller',
        parameters: [DETAILS],
        answers: {
          200: {
            description: 'Verdict, nodes, contexts, applications and processors.',
            schema: { type: 'object' },
            example: EXAMPLE
          }
        }
      },
      handle: async request => ({ headers: HEADERS, json: await this.#state(request) })
    },
    {
      method: 'GET',
      path: '/internal/dashboard/stream',
      operation: 'AUTHENTICATED',
      description: {
        summary: 'The state of the cluster, each second for a minute',
        parameters: [DETAILS],
        answers: {
          200: {
            description: 'One server-sent event for each state.',
            type: 'text/event-stream',
            schema: { type: 'string' },
            example: `data:${JSON.stringify(EXAMPLE)}\n\n`
          },
          429: { description: 'Too many streams are open.' }
        }
      },
      handle: request => this.#open(request)
    }
  ]
  #streams = 0

  constructor(
    private readonly sources: StateSources,
    private readonly gatherer: Gatherer,
    private readonly streamsMax = STREAMS_MAX
  ) {}

  *measurements(): Iterable<Measurement> {
    yield gauge('myelin.dashboard.streams', 'Pages that follow the state', this.#streams, {})
    yield counter('myelin.dashboard.rounds', 'Times that figures were gathered', this.gatherer.rounds, {})
  }

  #open(request: HttpRequest): HttpResponse {
    if (this.#streams >= this.streamsMax)
      throw new BadRequest(
        `This node serves ${this.streamsMax} dashboards already: ask for /internal/dashboard/state`,
        429
      )
    request.signal.throwIfAborted()
    this.#streams++
    request.signal.addEventListener('abort', () => this.#streams--)
    return { headers: HEADERS, type: 'text/event-stream', body: this.#states(request) }
  }

  /** A state is made only when the connection takes it, so a slow reader skips states and nothing queues up. */
  async *#states(request: HttpRequest): AsyncGenerator<string> {
    for (let sent = 0; sent < STATES_PER_STREAM && !request.signal.aborted; sent++) {
      yield `data:${JSON.stringify(await this.#state(request))}\n\n`
      await this.gatherer.roundOver()
    }
  }

  async #state({ rights, query }: HttpRequest): Promise<State> {
    const figures = await this.gatherer.newest()
    return userState(this.sources, figures, { rights, wantsDetails: query.get('details') === 'true' })
  }
}
