import { setImmediate } from 'node:timers/promises'
import { OpenStreamCall } from '../../../plugins/eventstore/streams/stream-service.js'
import { DEFAULT_STREAM_OPTIONS } from '../../../src/eventstore/features/streams/stream-options.js'
import {
  aggregateFeature,
  type ContextStore,
  type StreamOptions,
  streamFeature
} from '../../../src/eventstore/index.js'
import { unlimitedReservation } from '../../../src/kernel/index.js'
import type { InitializationProperties, Open } from '../../../src/wire/generated/persistent-streams.js'
import { Caller } from '../../peers/caller.js'
import { StreamClient, streamProperties } from '../../support/stream-client.js'
import { event } from '../store-fixture.js'
import { GroupHistory, Member } from '../transfer-fixture.js'
import { disk } from '../transfer-pair.js'

export const TAIL = { $case: 'tail', value: {} } as const
const AGGREGATES = 10

export const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)

/** Waits for all pending work. Disk and log are in memory, so a fixed number of event loop ticks suffices on any machine. */
export async function runPendingWork(ticks = 60): Promise<void> {
  for (let tick = 0; tick < ticks; tick++) await setImmediate()
}

/** A leader with a manual clock and the stream "s". */
export class StreamFixture {
  private constructor(readonly member: Member) {}

  static async open(
    properties: Partial<InitializationProperties> = {},
    options: Partial<StreamOptions> = {},
    featureVersion?: number
  ): Promise<StreamFixture> {
    const event = {
      streams: { ...DEFAULT_STREAM_OPTIONS, ...options },
      segmentBytesMax: 1 << 22,
      tailBytesMax: 1 << 22
    }
    const fixture = new StreamFixture(await Member.open(disk(new GroupHistory(), { event })))
    const { machine } = fixture.member
    machine.useFeatureVersion!(featureVersion ?? machine.featureVersionMax!)
    await fixture.streams.create('s', streamProperties(properties))
    return fixture
  }

  get streams() {
    return this.member.store.feature(streamFeature)
  }

  get segments() {
    return [...this.streams.statuses()].find(({ id }) => id === 's')!.segments
  }

  /** Returns the stored positions, once all pending work has finished. */
  async positions(): Promise<number[]> {
    await runPendingWork()
    return this.segments.map(({ position }) => position)
  }

  /** Appends events to ten aggregates round-robin. Each event's timestamp is its token. */
  async append(count: number): Promise<void> {
    const { store } = this.member
    const tokens = range(store.lastToken() + 1, store.lastToken() + 1 + count)
    await store
      .feature(aggregateFeature)
      .append(tokens.map(token => event(`a${token % AGGREGATES}`, Math.floor(token / AGGREGATES), token)))
    await runPendingWork()
  }

  async pass(ms: number): Promise<void> {
    await runPendingWork()
    this.member.clock.advance(ms)
    await runPendingWork()
  }

  async connect({
    id = 's',
    permits = 10_000,
    open = {} as Partial<Open>
  } = {}): Promise<StreamClient & { call: Caller }> {
    const client = connectTo(this.member.store, id, { permits, open })
    await runPendingWork()
    return client
  }
}

export function connectTo(
  store: ContextStore,
  id: string,
  { permits = 10_000, memory = unlimitedReservation(), open = {} as Partial<Open> } = {}
): StreamClient & { call: Caller } {
  const call = new Caller('', opened => new OpenStreamCall(opened, store))
  const client = Object.assign(new StreamClient(request => call.send(request)), { call, permits })
  call.memory = memory
  call.write = signal => {
    client.receive(signal)
    return call.isReading
  }
  client.open(id, undefined, open)
  return client
}
