import { aggregateFeature, type ContextStore, transformationFeature } from '../../../src/eventstore/index.js'
import type { FaultyFileSystem } from '../../../src/storage/testing.js'
import { Event } from '../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { event } from '../store-fixture.js'
import { AGGREGATES, Member, type MemberOptions, streamOf } from '../transfer-fixture.js'

/** Replacement events by token. An undefined value deletes the event. */
export type Changes = ReadonlyMap<number, Buffer | undefined>

export const SECRET = 'Jane Roe, 12 High Street'

export async function openMember(options: MemberOptions): Promise<Member> {
  const member = await Member.open(options)
  member.machine.useFeatureVersion!(member.machine.featureVersionMax!)
  return member
}

/** Returns the event that `fill` appends at this token, but with a different text. */
export function eventAt(token: number, text: string, timestamp = 1000 + token): Buffer {
  return event(AGGREGATES[token % AGGREGATES.length]!, Math.floor(token / AGGREGATES.length), timestamp, text)
}

/** Appends transactions of five events, and returns the events. Every third event contains the secret. */
export async function fill(store: ContextStore, count: number): Promise<Buffer[]> {
  const tokens = Array.from({ length: count }, (_, i) => store.lastToken() + 1 + i)
  const events = tokens.map(token => eventAt(token, token % 3 === 0 ? SECRET : 'x'.repeat(token % 200)))
  for (let i = 0; i < count; i += 5) await store.feature(aggregateFeature).append(events.slice(i, i + 5))
  return events
}

/** Returns changes that delete, shorten or lengthen each event that contains the secret. */
export function withoutSecrets(count: number): Changes {
  const tokens = Array.from({ length: Math.ceil(count / 3) }, (_, i) => 3 * i)
  return new Map(
    tokens.map(token => [token, token % 4 === 0 ? undefined : eventAt(token, 'y'.repeat(token % 90))])
  )
}

export function changed(events: readonly Buffer[], changes: Changes): Buffer[] {
  const payload = { type: 'empty', revision: '', data: Buffer.alloc(0) }
  return events.map((old, token) =>
    changes.has(token)
      ? (changes.get(token) ?? encodeMessage(Event, { ...decodeMessage(Event, old), payload }))
      : old
  )
}

/** Starts a transformation with these changes, and returns its id. */
export async function collect(store: ContextStore, changes: Changes): Promise<string> {
  const calls = store.feature(transformationFeature)
  const id = await calls.start('a test')
  const requests = [...changes].map(([token, replacement], sequence) => ({
    id,
    sequence,
    token,
    replacement
  }))
  while (requests.length > 0) requests.splice(0, await calls.change(requests))
  return id
}

export async function beginApplying(store: ContextStore, changes: Changes): Promise<void> {
  await store.feature(transformationFeature).apply(await collect(store, changes), changes.size - 1, 'tester')
}

export async function transform(store: ContextStore, changes: Changes): Promise<void> {
  await beginApplying(store, changes)
  await untilFinished(store)
}

export function isFinished(store: ContextStore): boolean {
  const { backlog, isCompacting } = store.state.stateOf(transformationFeature)
  return backlog.items.length === 0 && !isCompacting
}

export function untilFinished(store: ContextStore): Promise<void> {
  return pollUntil(() => isFinished(store))
}

/** Polls a condition on every event loop tick, for work that runs in this process. */
export async function pollUntil(condition: () => boolean): Promise<void> {
  for (const endMs = performance.now() + 60_000; !condition(); await new Promise(setImmediate))
    if (performance.now() > endMs) throw new Error(`condition not met within a minute: ${condition}`)
}

/** Returns the tokens at which the stream or an aggregate read matches none of these versions of the events. */
export async function wrongTokens(
  store: ContextStore,
  ...versions: (readonly Buffer[])[]
): Promise<number[]> {
  const stream = await streamOf(store)
  const byAggregate: string[] = []
  for (let [token, aggregateId] of AGGREGATES.entries()) {
    const request = { aggregateId, initialSequence: 0, maxSequence: 0 }
    for await (const events of store.feature(aggregateFeature).events(request))
      for (const each of events) {
        byAggregate[token] = each.toString('latin1')
        token += AGGREGATES.length
      }
  }
  const isRight = (read: string[], token: number) =>
    versions.some(events => events[token]?.toString('latin1') === read[token])
  const tokens = [...Array(Math.max(stream.length, versions[0]!.length)).keys()]
  return tokens.filter(token => !isRight(stream, token) || !isRight(byAggregate, token))
}

export function filesWithSecret(fs: FaultyFileSystem): string[] {
  return fs.paths.filter(path => fs.contentOf(path).includes(SECRET))
}
