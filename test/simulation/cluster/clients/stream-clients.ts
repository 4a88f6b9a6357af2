import { OpenStreamCall } from '../../../../plugins/eventstore/streams/stream-service.js'
import type { SeededRandom } from '../../../../src/storage/testing.js'
import { EventWithToken } from '../../../../src/wire/generated/event.js'
import { StreamSignal } from '../../../../src/wire/generated/persistent-streams.js'
import { decodeMessage } from '../../../../src/wire/index.js'
import { sendEach } from '../../../eventstore/batches.js'
import { Caller } from '../../../peers/caller.js'
import { StreamClient, streamProperties } from '../../../support/stream-client.js'
import { between } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { History } from '../oracle/history.js'
import { checkEvent, checkNoSkip } from '../oracle/read-checks.js'
import { type Replica, route } from './routing.js'

const PERMITS = 100_000

/** Simulated event processors. Each call to `track` or `consume` is one connection that lasts a few seconds. */
export class StreamClients {
  /** The token after the last one that the tracking processor has seen. */
  readonly #tracked = new Map<History, number>()
  /** The token after the highest one that was acknowledged on the persistent stream. */
  readonly #consumed = new Map<History, number>()

  constructor(
    private readonly world: ClusterWorld,
    private readonly random: SeededRandom
  ) {}

  /** Runs ListEvents on any replica. It usually resumes where it stopped, and sometimes replays from an earlier token. */
  async track(context: string): Promise<void> {
    const { world, random } = this
    const replica = route(world, random, context, 'store')
    if (replica === undefined) return
    const { server, store, history } = replica
    const last = this.#tracked.get(history) ?? 0
    let next = random.chance(0.15) ? random.below(last + 1) : last
    const receive = this.#checked(replica, (token, message) => {
      demand(
        token >= next,
        'gapless scans',
        () => `a stream of ${context} on ${server.name} repeated token ${token}`
      )
      checkNoSkip(server.name, history, next, token)
      checkEvent(world, history, message, { token })
      next = token + 1
      this.#tracked.set(history, next)
    })
    const result = await world.request(server, async () => {
      const send = sendEach(message => receive(decodeMessage(EventWithToken, message).token, message))
      const tracker = store.track(next, { send, end: () => {} })
      tracker.start(PERMITS)
      return tracker
    })
    await world.sleep(between(random, 500, 4000))
    if (result.isOk) server.process.run(() => result.value.stop())
  }

  /** Consumes a persistent stream with one segment. The stream may redeliver an event, but must not skip one. */
  async consume(context: string): Promise<void> {
    const { world, random } = this
    const replica = route(world, random, context, 'leader')
    if (replica === undefined) return
    const { server, store, history } = replica
    const receive = this.#checked(replica, (token, signal) => {
      const next = this.#consumed.get(history) ?? 0
      checkNoSkip(server.name, history, next, token)
      checkEvent(world, history, signal, { token })
      this.#consumed.set(history, Math.max(next, token + 1))
    })
    const call = new Caller('', opened => new OpenStreamCall(opened, store))
    const client = new StreamClient(request => void server.process.later(1, () => call.send(request)))
    call.write = signal => {
      const { type } = decodeMessage(StreamSignal, signal)
      if (type?.$case === 'event') receive(type.value.event!.token, signal)
      client.receive(signal)
      client.acknowledgeAll()
      client.releaseClosed()
      return true
    }
    client.open('projection', streamProperties())
    await world.sleep(between(random, 500, 4000))
    server.process.run(() => (random.chance(0.8) ? call.halfClose() : call.cancel()))
  }

  /** Wraps a check so that it is skipped in another cluster or after a recovery, where tokens are not comparable. */
  #checked({ server, history }: Replica, check: (token: number, message: Buffer) => void) {
    const { world } = this
    const { epoch } = history
    return (token: number, message: Buffer): boolean => {
      if (history.epoch === epoch && world.ledger.isOwnCluster(server.metadata))
        world.guard(() => check(token, message))
      return true
    }
  }
}
