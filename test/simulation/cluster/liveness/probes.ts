import { OpenStreamCall } from '../../../../plugins/eventstore/streams/stream-service.js'
import { ADMIN_CONTEXT } from '../../../../src/cluster/index.js'
import type { ContextRecord } from '../../../../src/cluster/metadata/records.js'
import { scheduleFeature } from '../../../../src/eventstore/index.js'
import type { SeededRandom } from '../../../../src/storage/testing.js'
import { sendEach } from '../../../eventstore/batches.js'
import { Caller } from '../../../peers/caller.js'
import { StreamClient, streamProperties } from '../../../support/stream-client.js'
import { EntityClient } from '../clients/entity-client.js'
import { classicEvent } from '../clients/messages.js'
import { type Replica, route, routeFrom } from '../clients/routing.js'
import { STEP_MS } from '../cluster-config.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { Server } from '../machines/server.js'
import { idIn } from '../oracle/event-parser.js'
import { hosts, newestMembership } from './availability.js'

const PERMITS = 100_000

/** Something that a client of an available context must be able to do, again and again. */
export interface Probe {
  readonly description: string
  /** Tries once, and resolves with whether it worked. It waits for as long as the server keeps a real client waiting. */
  attempt(): Promise<boolean>
}

/** The probes of one context, which reach only the servers in `world.core`. */
export class Probes {
  readonly #client: EntityClient

  constructor(
    private readonly world: ClusterWorld,
    private readonly random: SeededRandom,
    private readonly context: ContextRecord
  ) {
    this.#client = new EntityClient(world, random)
  }

  list(): Probe[] {
    const { world } = this
    const { name, dcb } = this.context
    const probe = (what: string, attempt: Probe['attempt']) => ({ description: `${name} ${what}`, attempt })
    if (name === ADMIN_CONTEXT) return [probe('accepts no change', () => this.#changeMetadata())]
    return [
      probe('accepts no append', () => this.#client.handleCommand(name, world.randomId())),
      probe('delivers nothing to a persistent stream', () => this.#consume()),
      ...(dcb ? [] : [probe('publishes no scheduled event', () => this.#awaitDeadline())]),
      ...world.reachableServers.flatMap(server => [
        probe(`serves no read through ${server.name}`, () => this.#through(server, at => this.#read(at))),
        probe(`streams nothing through ${server.name}`, () =>
          this.#through(server, at => this.#track(at, at.store.state.segments.nextToken, () => true))
        )
      ])
    ]
  }

  async #changeMetadata(): Promise<boolean> {
    const { world, context } = this
    const server = world.reachableServers.find(
      ({ consensus, name }) => consensus.leaderOf(context.group) === name
    )
    if (server === undefined) return false
    const token = `token-of-some-length-${world.randomId()}`
    const application = { name: 'probe', description: '', token, grants: [], metaData: {} }
    return (await world.request(server, () => server.access.saveApplication(application))).isOk
  }

  /** Makes an attempt on the replica to which a server routes reads. Succeeds if that server is not meant to serve applications. */
  async #through(server: Server, attempt: (replica: Replica) => Promise<boolean>): Promise<boolean> {
    const { world, context } = this
    const { members = [] } = newestMembership(world.reachableServers, context) ?? {}
    const isMember = members.some(member => hosts(server, context, member))
    if (!isMember || server.router.refusal(context.name, 'messages') !== undefined) return true
    const replica = routeFrom(server, context.name, 'store')
    return replica !== undefined && attempt(replica)
  }

  async #read(replica: Replica): Promise<boolean> {
    return (await this.#client.load(replica, this.world.randomId())) !== undefined
  }

  /** Opens a tracking stream, and waits until it delivers a wanted event. Gives up if the stream ends, or the node ceases to serve it. */
  async #track(replica: Replica, from: number, isWanted: (message: Buffer) => boolean): Promise<boolean> {
    const { world } = this
    const { server, store } = replica
    let outcome: boolean | undefined
    const opened = await world.request(server, async () => {
      const send = sendEach(message => {
        if (isWanted(message)) outcome ??= true
        return true
      })
      const tracker = store.track(from, { send, end: () => (outcome ??= false) })
      tracker.start(PERMITS)
      return tracker
    })
    if (!opened.isOk) return false
    const isServed = () => routeFrom(server, this.context.name, 'store')?.store === store
    await this.#waitWhile(() => outcome === undefined && isServed())
    server.process.run(() => opened.value.stop())
    return outcome === true
  }

  /** Schedules an event, and waits until it is published. */
  async #awaitDeadline(): Promise<boolean> {
    const { world, random, context } = this
    const leader = route(world, random, context.name, 'leader')
    if (leader === undefined) return false
    const { server, store, history } = leader
    const event = world.ledger.newEvent(history, '', 0)
    const { nextToken } = store.state.segments
    const scheduled = await world.request(server, () =>
      store
        .feature(scheduleFeature)
        .schedule(world.wallMs + STEP_MS, classicEvent(event), '', store.fence.key)
    )
    event.isScheduled = scheduled.isOk
    return scheduled.isOk && this.#track(leader, nextToken, message => idIn(message) === event.id)
  }

  /** Opens a persistent stream, and waits until it delivers an event that is new. */
  async #consume(): Promise<boolean> {
    const { world, random, context } = this
    const leader = route(world, random, context.name, 'leader')
    if (leader === undefined) return false
    const { server, store } = leader
    const { nextToken } = store.state.segments
    const call = new Caller('', opened => new OpenStreamCall(opened, store))
    const client = new StreamClient(request => void server.process.later(1, () => call.send(request)))
    call.write = signal => {
      client.receive(signal)
      client.acknowledgeAll()
      client.releaseClosed()
      return true
    }
    client.open('probe', streamProperties({ initialPosition: nextToken }))
    const hasNewEvent = () => client.events.some(({ token }) => token >= nextToken)
    await this.#waitWhile(() => !hasNewEvent() && !call.isOver)
    server.process.later(1, () => call.halfClose())
    return hasNewEvent()
  }

  /** Waits while the condition holds, and at most until the phase ends. */
  async #waitWhile(condition: () => boolean): Promise<void> {
    while (this.world.core !== undefined && condition()) await this.world.sleep(STEP_MS)
  }
}
