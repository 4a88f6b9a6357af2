import { STORED_TAGGED_EVENT } from '../../../../plugins/eventstore/dcb/dcb-event-service.js'
import { isConflict } from '../../../../src/eventstore/features/dcb/conditional-appends.js'
import {
  aggregateFeature,
  dcbFeature,
  keyedSnapshotFeature,
  type Propose,
  scheduleFeature
} from '../../../../src/eventstore/index.js'
import type { SeededRandom } from '../../../../src/storage/testing.js'
import { ALL_RIGHTS, type Envelope, ServerError, WRITTEN } from '../../../../src/wire/index.js'
import type { Commit } from '../../../../src/wire/intercept/interception.js'
import { sourceEvents } from '../../../eventstore/batches.js'
import { sourceRequest } from '../../../support/dcb-messages.js'
import { isRefusalCode } from '../../../support/refusals.js'
import { between, pick } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { EventRecord, History } from '../oracle/history.js'
import { checkEntity, checkEvent } from '../oracle/read-checks.js'
import { stampIn } from '../plugins/server-plugins.js'
import { classicEvent, conditionalAppend, dcbSnapshot } from './messages.js'
import { type Replica, route } from './routing.js'

const NEVER_CANCELLED = { cancelled: false }
/** How long all clients work on the same few entities, so that their appends conflict. */
const ENTITY_LIFETIME_MS = 4000

/** What a command handler knows after it has read an entity. */
interface Loaded {
  readonly history: History
  readonly events: readonly EventRecord[]
  /** The consistency marker, in a DCB context. */
  readonly marker: number
}

/** Acts as a command handler: reads an aggregate or a DCB entity from any replica, and appends its next events through the leader. */
export class EntityClient {
  constructor(
    private readonly world: ClusterWorld,
    private readonly random: SeededRandom
  ) {}

  async work(context: string): Promise<void> {
    const { world, random } = this
    const current = Math.floor(world.clock.now / ENTITY_LIFETIME_MS)
    const generation = random.chance(0.2) ? random.below(current + 1) : current
    await this.handleCommand(context, `entity-${generation}-${random.below(2)}`)
    if (world.has('readDeleted')) await this.#readOldest(context)
    if (world.has('schedules') && random.chance(0.1)) await this.#schedule(context)
    if (world.has('scheduleKeys') && random.chance(0.2)) await this.#replaceByKey(context)
  }

  /** Loads an entity and appends events to it. Resolves with whether they were acknowledged. */
  async handleCommand(context: string, entity: string): Promise<boolean> {
    const { world, random } = this
    const source = route(world, random, context, 'store')
    const loaded = source && (await this.load(source, entity))
    const leader = route(world, random, context, 'leader')
    if (loaded === undefined || leader?.history !== loaded.history) return false
    const { server, store, history } = leader
    // Skips an entity that may have lost events. It could look new, and the model would have to know how much of it was deleted.
    if (history.eventsOf(entity).some(event => event.isDeletable || event.isAbandoned)) return false
    const events = Array.from({ length: between(random, 1, 3) }, (_, i) =>
      world.ledger.newEvent(history, entity, loaded.events.length + i)
    )
    const result = await world.request(server, async () => {
      const firstToken = await append(leader, events, loaded.marker)
      world.ledger.acknowledgedBy(server.name, server.metadata)
      for (const [i, event] of events.entries())
        history.stored(event, firstToken === undefined ? undefined : firstToken + i)
    })
    world.hash.add(events[0]!.id, Number(result.isOk))
    if (result.isOk) world.counts.appends++
    else if (isRejection(result.error)) for (const event of events) event.refuse(result.error)
    const first = events[0]!
    if (result.isOk && history.isDcb && random.chance(0.1) && first.snapshot === 'none') {
      const snapshot = { sequence: BigInt(first.sequence), snapshot: dcbSnapshot(first) }
      first.snapshot = 'pending'
      const added = await world.request(server, () =>
        store.feature(keyedSnapshotFeature).add(Buffer.from(entity), snapshot, true, store.fence.key)
      )
      if (added.isOk) first.snapshot = 'stored'
    }
    return result.isOk
  }

  /** Checks that a masked event is still sourced, and still violates a condition on its tag and name that does not know it. */
  async checkMasked(masked: EventRecord): Promise<void> {
    const { world, random } = this
    const { history, entity, sequence, token } = masked
    const leader = route(world, random, history.name, 'leader')
    if (leader?.history !== history || token === undefined) return
    await this.load(leader, entity)
    const rival = world.ledger.newEvent(history, entity, sequence)
    const result = await world.request(leader.server, async () => {
      const firstToken = await append(leader, [rival], token, { names: ['Happened'] })
      demand(
        !masked.mustBeReadable || !world.ledger.isOwnCluster(leader.server.metadata),
        'stable conditions',
        () => `a condition no longer matches the masked ${masked}`
      )
      history.stored(rival, firstToken)
    })
    if (!result.isOk && isRejection(result.error)) rival.refuse(result.error)
  }

  /** Reads an entity and checks the response. Resolves with undefined if the read failed. */
  async load(replica: Replica, entity: string): Promise<Loaded | undefined> {
    const { world } = this
    const { server, store, history } = replica
    const { epoch } = history
    // By design, a backup node without a leader serves possibly stale reads.
    const mayBeStale = () => server.consensus.isLeaderlessBackup(store.options.group)
    const known = history.eventsOf(entity).filter(({ outcome }) => outcome === 'acknowledged')
    const replaced = known.filter(
      ({ transformation }) => transformation === 'applied' || transformation === 'compacted'
    )
    const result = await world.request(server, async () => {
      const wasStale = mayBeStale()
      const { found, marker } = await readEntity(replica, entity)
      if (history.epoch !== epoch || !world.ledger.isOwnCluster(server.metadata))
        return { history, events: [], marker }
      const isCurrent = !wasStale && !mayBeStale()
      const events = found.map(({ event, token }) =>
        checkEvent(world, history, event, { token, replaced: isCurrent ? replaced : [] })
      )
      const reachesDeleted = history.isDcb && history.eventsOf(entity).some(event => event.isDeletable)
      if (!reachesDeleted || world.has('readDeleted'))
        checkEntity(server.name, events, isCurrent ? known : [])
      return { history, events, marker }
    })
    if (result.isOk) world.counts.reads++
    return result.isOk && history.epoch === epoch ? result.value : undefined
  }

  /** Reads the entity of the oldest remaining event, which is the most likely to have had its first events deleted. */
  async #readOldest(context: string): Promise<void> {
    const replica = route(this.world, this.random, context, 'store')
    const firstToken = replica?.store.firstToken() ?? 0
    const entity = firstToken > 0 && replica!.history.at(firstToken)?.entity
    if (entity) await this.load(replica!, entity)
  }

  /** Replaces an event that is due with one that never will be. Then cancels that, or replaces it with one that must be published. */
  async #replaceByKey(context: string): Promise<void> {
    const { world, random } = this
    const history = route(world, random, context, 'leader')?.history
    if (history === undefined || history.isDcb) return
    const newEvent = () => world.ledger.newEvent(history, '', 0)
    const [due, distant, last] = [newEvent(), newEvent(), newEvent()]
    const token = `key:${due.id}`
    const send = async (event?: EventRecord, delayMs = 0) => {
      const leader = route(world, random, context, 'leader')
      if (leader?.history !== history) return false
      const result = await world.request<unknown>(leader.server, () => {
        const [schedules, { key }] = [leader.store.feature(scheduleFeature), leader.store.fence]
        if (event === undefined) return schedules.cancel(token)
        event.scheduledStamp = stampIn(Buffer.from(key)) ?? ''
        return schedules.schedule(world.wallMs + delayMs, classicEvent(event), token, key)
      })
      return result.isOk
    }
    distant.refuse(new Error('it is not due'))
    if (!(await send(due, pick(random, [-60_000, 0, 20]))) || !(await send(distant, 1e13))) return
    if (random.chance(0.5)) await send()
    else last.isScheduled = await send(last, 500)
  }

  async #schedule(context: string): Promise<void> {
    const { world, random } = this
    const leader = route(world, random, context, 'leader')
    if (leader === undefined || leader.history.isDcb) return
    const event = world.ledger.newEvent(leader.history, '', 0)
    const dueMs = world.wallMs + pick(random, [0, 500, 3000])
    const result = await world.request(leader.server, () => {
      const { key } = leader.store.fence
      event.scheduledStamp = stampIn(Buffer.from(key)) ?? ''
      return leader.store.feature(scheduleFeature).schedule(dueMs, classicEvent(event), '', key)
    })
    event.isScheduled = result.isOk
    if (!result.isOk && isRejection(result.error)) event.refuse(result.error)
  }
}

export async function readEntity({ store, history }: Replica, entity: string) {
  const found: { event: Buffer; token?: number }[] = []
  if (!history.isDcb) {
    const request = { aggregateId: entity, initialSequence: 0, maxSequence: 0 }
    for await (const events of store.feature(aggregateFeature).events(request))
      found.push(...events.map(event => ({ event })))
    return { found, marker: 0 }
  }
  const { reads } = store.feature(dcbFeature)
  const selection = reads.decodeSelection(
    sourceRequest({ from: 0, criteria: [{ tags: [`entity=${entity}`] }] })
  )
  const marker = await reads.head()
  for await (const events of sourceEvents(reads, selection, marker)) found.push(...events)
  return { found, marker }
}

/** Appends events. Resolves with the first token, which only a DCB context returns. */
export async function append(
  { server, store, history }: Replica,
  events: readonly EventRecord[],
  marker: number,
  { names, propose }: { readonly names?: string[]; readonly propose?: Propose } = {}
): Promise<number | undefined> {
  const write = <Result>(envelope: Envelope, messages: readonly Buffer[], commit: Commit<Result>) =>
    server.plugins?.interception.write(
      { context: store.name, rights: ALL_RIGHTS },
      envelope,
      messages,
      (edited, key) => {
        for (const [i, event] of events.entries()) event.stamp = stampIn(edited[i]!)
        return commit(edited, key)
      }
    ) ?? commit(messages, '')
  if (!history.isDcb)
    return write(
      WRITTEN.event,
      events.map(event => classicEvent(event)),
      (edited, key) => store.feature(aggregateFeature).append([...edited], undefined, undefined, key, propose)
    )
  const { appends } = store.feature(dcbFeature)
  const request = appends.begin()
  request.propose = propose
  request.add(conditionalAppend(events, marker, names))
  const result = await write(STORED_TAGGED_EVENT, request.events, (edited, key) => {
    request.replaceEvents(edited, key)
    return appends.commit(request, NEVER_CANCELLED)
  })
  return result.firstToken
}

/** Returns whether an error promises that nothing was stored. */
export function isRejection(error: unknown): boolean {
  return isConflict(error) || (error instanceof ServerError && isRefusalCode(error.code))
}
