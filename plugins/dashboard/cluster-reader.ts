import { PeerQuestions, questionMethod } from '../../src/messaging/index.js'
import type { NodeCalls, NodeService } from '../../src/peers/index.js'
import { ServerError } from '../../src/wire/index.js'
import { type PageRequest, readPage } from './event-pages.js'
import { type EventPosition, type FigureSources, type NodeFigures, nodeFigures } from './node-figures.js'
import type { EventPage } from './state.js'

const FIGURES = '/myelin.Dashboard/Figures'
const EVENTS = '/myelin.Dashboard/Events'
const FIGURES_TIMEOUT_MS = 900
const EVENTS_TIMEOUT_MS = 10_000

/** Reads figures and events on the nodes that have them, and answers the same questions from other nodes. */
export class ClusterReader implements NodeService {
  readonly methods: NodeService['methods']
  readonly #questions: PeerQuestions
  readonly #ownFigures: ReturnType<typeof nodeFigures>

  constructor(
    private readonly sources: FigureSources,
    calls: NodeCalls
  ) {
    this.#questions = new PeerQuestions(calls, sources.clock)
    this.#ownFigures = nodeFigures(sources)
    this.methods = [
      questionMethod(FIGURES, this.#ownFigures),
      questionMethod<PageRequest>(EVENTS, request => this.#ownEvents(request))
    ]
  }

  /** By name of the node. Nodes that do not answer in time are left out. */
  async figures(positions: readonly EventPosition[]): Promise<ReadonlyMap<string, NodeFigures>> {
    const { administration } = this.sources
    const others = administration
      .nodes()
      .filter(({ name, connected }) => connected && name !== administration.node)
      .map(({ name }) => name)
    const [own, { answers }] = await Promise.all([
      this.#ownFigures(positions),
      this.#questions.askAll<NodeFigures>(others, FIGURES, positions, FIGURES_TIMEOUT_MS)
    ])
    return new Map([[administration.node, own], ...answers])
  }

  /** Asks the leader if this node does not store the context. */
  async events(request: PageRequest): Promise<EventPage> {
    const { administration, eventStore } = this.sources
    const { context } = request
    const found = administration.contexts().find(listed => listed.context === context)
    if (found === undefined) throw new ServerError('AXONIQ-1302', `There is no context ${context}`)
    const { leader } = found
    if (eventStore.has(context) || leader === null || leader === administration.node)
      return this.#ownEvents(request)
    return this.#questions.ask(leader, EVENTS, request, EVENTS_TIMEOUT_MS)
  }

  #ownEvents(request: PageRequest): Promise<EventPage> {
    return readPage(this.sources.eventStore.get(request.context), request)
  }
}
