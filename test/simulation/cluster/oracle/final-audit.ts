import type { ContextRecord } from '../../../../src/cluster/metadata/records.js'
import { reasonOf } from '../../../../src/kernel/index.js'
import { randomFor } from '../../world/randoms.js'
import { type Invariant, InvariantViolation } from '../../world/violation.js'
import { EntityClient } from '../clients/entity-client.js'
import { type Replica, replicaOn } from '../clients/routing.js'
import type { ClusterWorld } from '../cluster-world.js'
import { EVENTS_DIRECTORY } from '../machines/disks.js'
import { findErasedContent } from './erasure.js'
import type { EventRecord } from './history.js'
import { checkEvent, checkNoSkip } from './read-checks.js'
import { statusProblem } from './status.js'

const RETRY_MS = 3000
/** Timeout of each check. A compaction reports after a minute that it is waiting for the quarantine, and then the operator has to act. */
const AUDIT_MS_MAX = 90_000
/** Events with a longer retention time need not expire during the audit. */
const RETENTION_MS_MAX = 30_000

/** A violation that the cluster may still resolve by itself, or undefined if there is none. */
type Problem = readonly [Invariant, string] | undefined

/**
 * Audits a cluster after the faults have stopped and the status has become healthy: everything must converge, and the status must be
 * accurate.
 */
export class FinalAudit {
  readonly #client: EntityClient

  constructor(
    private readonly world: ClusterWorld,
    private readonly beforeRetry: () => Promise<void>
  ) {
    this.#client = new EntityClient(world, randomFor(world.config.seed, 'audit'))
  }

  async run(): Promise<void> {
    const { world } = this
    for (const { name } of world.mostUpToDate!.metadata.contexts)
      await this.#eventually(async () =>
        (await this.#client.handleCommand(name, world.randomId()))
          ? undefined
          : ['liveness', `${name} accepts no appends`]
      )
    await this.#eventually(() => this.#audit())
    world.durability.checkAll('the run')
  }

  async #eventually(find: () => Promise<Problem>): Promise<void> {
    const { world } = this
    const endMs = world.clock.now + AUDIT_MS_MAX
    for (let problem = await find(); problem !== undefined; problem = await find()) {
      const [invariant, description] = problem
      const status = statusProblem(world)
      if (world.clock.now >= endMs)
        throw new InvariantViolation(
          invariant === 'accurate status' && status !== undefined ? 'liveness' : invariant,
          `${description}; ${status ?? 'the status is healthy'}`
        )
      await this.beforeRetry()
      await world.sleep(RETRY_MS)
    }
  }

  async #audit(): Promise<Problem> {
    const { world } = this
    const { metadata } = world.mostUpToDate!
    for (const context of metadata.contexts) {
      for (const { node, role } of metadata.membersOf(context)) {
        if (role === 'MESSAGING_ONLY') continue
        const server = world.machine(node).serving
        const replica = server && replicaOn(server, context.name)
        if (replica === undefined) return ['accurate status', `${node} has no replica of ${context.name}`]
        const mayOffload =
          role === 'PRIMARY' && metadata.membersOf(context).some(other => other.role === 'SECONDARY')
        const problem =
          (mayOffload ? undefined : this.#auditFiles(replica, context)) ??
          (await this.#auditReads(replica)) ??
          (world.has('awaitExpiry') && metadata.membersOf(context).every(other => other.role !== 'SECONDARY')
            ? this.#auditExpiry(replica, context)
            : undefined)
        if (problem !== undefined) return problem
      }
    }
    const existing = new Set(metadata.contexts.map(context => world.ledger.historyOf(context)))
    const isErased = ({ history, transformation }: EventRecord) =>
      !history.hasOrphanedReplicas &&
      (existing.has(history) ? transformation === 'compacted' : history.isErasureOrdered)
    for (const { name } of metadata.nodes) {
      const found = findErasedContent(world.machine(name), isErased)
      if (found !== undefined) return ['erasure', found]
    }
    const status = statusProblem(world)
    return status === undefined ? undefined : ['liveness', 'the cluster does not stay healthy']
  }

  #auditFiles({ server, history }: Replica, { directory }: ContextRecord): Problem {
    const intact = this.world.durability.readableOn(
      server.machine.disks.events,
      `${EVENTS_DIRECTORY}/${directory}`
    )
    const missing = history.events.find(event => event.mustBeReadable && !intact.has(event.id))
    return missing && ['accurate status', `the files of ${server.name} have no intact copy of ${missing}`]
  }

  /** Replays the context, and reads some entities through the indexes. */
  async #auditReads(replica: Replica): Promise<Problem> {
    const { world } = this
    const { server, store, history } = replica
    const replaced = history.events.filter(
      ({ transformation }) => transformation === 'applied' || transformation === 'compacted'
    )
    const served = new Set<EventRecord>()
    const result = await world.request(server, async () => {
      await store.caughtUp()
      const cursor = store.state.segments.cursor(store.firstToken())
      for (let next = 0; ;) {
        const { firstToken, events } = await cursor.next(1000, 1024 * 1024)
        if (events.length === 0) return cursor.close()
        checkNoSkip(server.name, history, next, firstToken)
        for (const [i, bytes] of events.entries())
          served.add(checkEvent(world, history, bytes, { token: firstToken + i, replaced }))
        next = firstToken + events.length
      }
    })
    if (!result.isOk)
      return ['accurate status', `${server.name} cannot replay ${history.name}: ${reasonOf(result.error)}`]
    const isDue = (event: EventRecord) =>
      event.isScheduled && event.outcome === 'unknown' && !event.isAbandoned && !event.isDeletable
    const missing = history.events.find(event => (event.mustBeReadable || isDue(event)) && !served.has(event))
    if (missing !== undefined) return ['accurate status', `a replay on ${server.name} is missing ${missing}`]
    for (const { entity } of [...served].filter(({ id, entity }) => id % 16 === 0 && entity !== '')) {
      const isWhole = () => history.eventsOf(entity).every(event => !event.isDeletable)
      if ((await this.#client.load(replica, entity)) === undefined && isWhole())
        return ['accurate status', `${server.name} cannot read ${entity} of ${history.name}`]
    }
    return undefined
  }

  #auditExpiry({ server, store, history }: Replica, { metaData }: ContextRecord): Problem {
    const first = history.at(store.firstToken())
    const isDeleting =
      metaData['event.retention-deletes-last-copy'] === 'true' && Number.isFinite(history.retentionMs)
    if (!isDeleting || first === undefined || history.retentionMs > RETENTION_MS_MAX) return undefined
    return [
      'timely deletion',
      `${server.name} still has ${first}, ${this.world.clock.now - first.sentAtMs} ms after it was sent`
    ]
  }
}
