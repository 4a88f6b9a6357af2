import { OpenStreamCall } from '../../../../plugins/eventstore/streams/stream-service.js'
import { streamFeature } from '../../../../src/eventstore/index.js'
import type { SeededRandom } from '../../../../src/storage/testing.js'
import { Caller } from '../../../peers/caller.js'
import { StreamClient, streamProperties } from '../../../support/stream-client.js'
import { between, pick } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { History } from '../oracle/history.js'
import { type Replica, route } from './routing.js'

const PROPERTIES = streamProperties({
  segments: 2,
  sequencingPolicy: { policyName: 'FullConcurrencyPolicy', parameter: [] }
})

/** What has happened to the events of one stream. Tokens are not comparable across a recovery, so each epoch has its own. */
class Ledger {
  /** The events that were handled, or whose discarding was ordered. */
  readonly settled = new Set<number>()
  /** The events whose skipping was ordered after they had failed. */
  readonly skipped = new Set<number>()

  constructor(
    readonly id: string,
    readonly epoch: number
  ) {}
}

/** A subscriber that fails on some events, and an operator who skips, retries and discards them. */
export class ParkingClient {
  readonly #ledgers = new Map<History, Ledger>()
  #streams = 0

  constructor(
    private readonly world: ClusterWorld,
    private readonly random: SeededRandom
  ) {}

  /** Runs one connection, which lasts a few seconds. */
  async work(context: string): Promise<void> {
    const { world, random } = this
    const replica = route(world, random, context, 'leader')
    if (replica === undefined) return
    const { server, store, history } = replica
    if (this.#ledgers.get(history)?.epoch !== history.epoch)
      this.#ledgers.set(history, new Ledger(`parking-${this.#streams++}`, history.epoch))
    const ledger = this.#ledgers.get(history)!
    const call = this.#subscribe(replica, ledger)
    await world.sleep(between(random, 200, 1500))
    await world.request(server, async () => {
      const streams = store.feature(streamFeature)
      const { parked = [] } = streams.records.get(ledger.id) ?? {}
      if (parked.length === 0) return
      const { token } = pick(random, parked)
      const $case = random.chance(0.8) ? 'retry' : 'discard'
      if ($case === 'discard') ledger.settled.add(token)
      await streams.change({ streamId: ledger.id, change: { $case, value: token } })
    })
    await world.sleep(between(random, 10, 1500))
    server.process.run(() => (random.chance(0.8) ? call.halfClose() : call.cancel()))
    const checked = route(world, random, context, 'store')
    if (checked?.history === history)
      await world.request(checked.server, async () => this.#check(checked, ledger))
  }

  #subscribe({ server, store }: Replica, { id, settled, skipped }: Ledger): Caller {
    const { world, random } = this
    const call = new Caller('', opened => new OpenStreamCall(opened, store))
    const client = new StreamClient(request => void server.process.later(1, () => call.send(request)))
    const failing = new Set<number>()
    const skip = (segment: number, token: number) =>
      world.request(server, () => store.feature(streamFeature).skip(id, segment, token))
    call.write = signal => {
      client.receive(signal)
      for (const segment of client.closed) failing.delete(segment)
      client.releaseClosed()
      for (const { segment, token } of client.events.splice(0)) {
        if (failing.has(segment)) continue
        if (random.chance(skipped.has(token) ? 0.5 : 0.9)) {
          settled.add(token)
          client.acknowledge(segment, token)
          continue
        }
        failing.add(segment)
        skipped.add(token)
        // Every other event gets a time for its retry, instead of an operator.
        const next = token % 2 === 0 ? { afterMs: 300, stopsSegment: false } : undefined
        client.fail(segment, token, 'boom', next)
        if (next !== undefined) continue
        // An order with the wrong token must be refused.
        world.spawn(skip(segment, token + 3).then(() => skip(segment, token)))
      }
      return true
    }
    client.open(id, PROPERTIES)
    return call
  }

  #check({ server, store, history }: Replica, { id, epoch, settled, skipped }: Ledger): void {
    const record = store.feature(streamFeature).records.get(id)
    if (record === undefined || history.epoch !== epoch || !this.world.ledger.isOwnCluster(server.metadata))
      return
    const parked = new Set(record.parked?.map(({ token }) => token))
    const subject = `the stream ${id} of ${history.name} on ${server.name}`
    for (const token of parked)
      demand(
        skipped.has(token),
        'parked events',
        () => `${subject} parked event ${token}, which has not failed`
      )
    for (let token = 0; token <= Math.min(...record.positions); token++)
      demand(
        settled.has(token) ||
          parked.has(token) ||
          (history.at(token) ?? history.events[0])?.isDeletable === true,
        'parked events',
        () => `${subject} has passed event ${token}, which is neither handled, parked nor discarded`
      )
  }
}
