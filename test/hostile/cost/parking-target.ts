import assert from 'node:assert'
import { once } from 'node:events'
import { defaultNumber } from '../../../src/kernel/index.js'
import { STREAM_SERVICE, StreamClient, streamProperties } from '../../support/stream-client.js'
import { pause } from '../support/server-monitor.js'
import { type Attack, type Target, waitAtMost } from './attack.js'
import { CLASSIC_CONTEXT, type Fixture, PACKAGE } from './fixture.js'

const PARKED_MAX = defaultNumber('myelin.streams.parked-max')
const EVENTS = PARKED_MAX + 1
const HEAD = -99
/** Quotes take two bytes each when they are stored. */
const TEXT = '"'.repeat(1000)

/** Returns a target whose attacker fails on every event with the longest texts, and parks it, until the node refuses. */
export function parkingTarget(fixture: Fixture): Target {
  const parking = (name: string, kind: Attack['kind'], streamsMax: number): Attack => ({
    name,
    kind,
    async launch({ calls, durationMs }) {
      const client = fixture.client(CLASSIC_CONTEXT)
      const call = (path: string, ...requests: object[]) => {
        const stream = client.duplex(path)
        for (const request of requests) stream.write(fixture.encode(path, JSON.stringify(request)))
        return once(stream.end().resume(), 'end')
      }
      const ids = Array.from({ length: Math.min(calls, streamsMax) }, (_, i) => `parking-${i}`)
      for (const streamId of ids) {
        await call(`${STREAM_SERVICE}/DeleteStream`, { streamId })
        await call(`${STREAM_SERVICE}/CreateStream`, {
          streamId,
          initializationProperties: streamProperties({ initialPosition: HEAD })
        })
      }
      await call(
        `${PACKAGE}event.EventStore/AppendEvent`,
        ...Array(EVENTS).fill({ messageIdentifier: TEXT, payload: { type: TEXT } })
      )
      const outcomes = new Set<string>()
      const failures = new Map<{ cancel(): void }, () => void>()
      let parked = 0
      const parkAll = (streamId: string) =>
        new Promise<void>(resolve => {
          const refused = (error: { metadata?: { get(key: string): unknown[] } }) => {
            outcomes.add(String(error.metadata?.get('axoniq-errorcode')[0] ?? 'closed'))
            resolve()
          }
          const stream = client.duplex(`${STREAM_SERVICE}/OpenStream`).on('error', refused)
          const subscriber = Object.assign(new StreamClient(request => stream.write(request)), { permits: 1 })
          stream.on('data', signal => {
            subscriber.receive(signal)
            subscriber.releaseClosed()
            for (const { token } of subscriber.events.splice(0)) {
              subscriber.fail(0, token, TEXT)
              failures.set(stream, () => subscriber.fail(0, token, TEXT))
              call('/myelin.StreamControl/SkipEvent', { streamId, token }).then(() => parked++, refused)
            }
          })
          subscriber.open(streamId)
        })
      await waitAtMost(120_000, Promise.all(ids.map(parkAll)))
      assert(
        parked > 0 && parked <= Math.min(PARKED_MAX * ids.length, 10_000),
        `${parked} events were parked`
      )
      // Each failure rewrites the record of its stream, which is now as large as it gets.
      const endMs = Date.now() + (kind === 'flood' ? durationMs : 0)
      for (; Date.now() < endMs; await pause(5)) for (const fail of failures.values()) fail()
      const close = () => {
        for (const stream of failures.keys()) stream.cancel()
        client.close()
      }
      return { outcomes, close }
    }
  })
  return {
    name: 'parked events',
    attacker: 'ALL',
    example: parking('the example', 'cheap', 1),
    attacks: [parking('as many as a context may have', 'flood', 110)]
  }
}
