import t from 'tap'
import { asClassicEvent } from '../../../src/eventstore/core/append/stored-event.js'
import { readEventAt } from '../../../src/eventstore/features/dcb/index/match-reader.js'
import { aggregateFeature, dcbFeature, transformationFeature } from '../../../src/eventstore/index.js'
import type { FaultyFileSystem } from '../../../src/storage/testing.js'
import { Event } from '../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { tagsRequest } from '../../support/dcb-messages.js'
import { append, dcbDisk, source, untilIndexIdle } from '../dcb/dcb-fixture.js'
import { event } from '../store-fixture.js'
import type { Member } from '../transfer-fixture.js'
import {
  collect,
  filesWithSecret,
  openMember,
  pollUntil,
  SECRET,
  transform
} from './transformation-fixture.js'

const COUNT = 100

t.test('in a DCB context, transformed events are found by their tags and their new names', async t => {
  const options = dcbDisk()
  const fs = options.fs as FaultyFileSystem
  const first = await openMember(options)
  const { store } = first
  for (let n = 0; n < COUNT; n++)
    await store.feature(aggregateFeature).append([event(`a${n}`, 0, 1000, n < 3 ? SECRET : 'x'.repeat(n))])
  await append(store, [{ id: 'tagged', name: 'Other', tags: [] }])
  await store.feature(dcbFeature).tags.add(tagsRequest(2, ['added=1']))
  await untilIndexIdle(store)
  const replacement = event('a1', 1, 1000, 'y'.repeat(500))
  const check = async ({ store }: Member, when: string) => {
    const find = (tags: string[], names: string[]) => source(store, { from: 0, criteria: [{ tags, names }] })
    const found = [
      await find([], ['empty']),
      await find(['Order=a0'], ['Happened']),
      await find(['added=1'], ['empty']),
      await find(['Order=a1'], ['Happened']),
      await find(['Order=a9'], [])
    ]
    t.same(found, [['a0/0', 'a2/0'], [], ['a2/0'], ['a1/1'], ['a9/0']], when)
    const unless = { from: 0, criteria: [{ tags: ['Order=a0'], names: ['empty'] }] }
    t.equal(await append(store, [{ id: 'no', name: 'No', tags: [] }], unless), 'conflict')
  }

  fs.injectFault((operation, path) =>
    operation === 'open' && path.includes('tags-1/') ? new Error('not now') : undefined
  )
  await transform(
    store,
    new Map([
      [0, undefined],
      [1, replacement],
      [2, undefined]
    ])
  )
  await check(first, 'with the old index')
  t.match(store.state.stateOf(dcbFeature).index, { version: 0, stats: { unindexedEvents: 0 } })
  const stored = await readEventAt(store.state.segments, 1)
  t.same(stored.subarray(1), replacement)
  t.not(asClassicEvent(stored, 1), stored, 'the event keeps its stored form')
  t.same(filesWithSecret(fs), [])
  await first.close()

  fs.injectFault(undefined)
  const second = await openMember(options)
  await check(second, 'after a restart')
  await pollUntil(() => !fs.paths.some(path => path.includes('/tags/')))
  t.equal(second.store.state.stateOf(dcbFeature).index.version, 1)
  await check(second, 'with the new index')
  await t.rejects(
    collect(second.store, new Map([[COUNT, undefined]])),
    /appended with tags.*cannot be deleted/
  )
})

t.test(
  'a tagged event gets new content, but keeps its name and tags, and the index is not rebuilt',
  async t => {
    const options = dcbDisk()
    const first = await openMember(options)
    const { store } = first
    await append(store, [{ id: 'joined', name: 'Joined', tags: ['customer=7', 'shop=1'] }])
    await store.feature(dcbFeature).tags.add(tagsRequest(0, ['added=1']))
    const original = decodeMessage(Event, asClassicEvent(await readEventAt(store.state.segments, 0), 0))
    const replace = (changes: Partial<Event>) =>
      new Map([[0, encodeMessage(Event, { ...original, ...changes })]])
    const payload = { ...original.payload!, data: Buffer.from('{"email":""}') }
    const metaData = { attempt: { data: { $case: 'numberValue', value: 2 } } } as const
    await transform(store, replace({ payload, metaData, aggregateIdentifier: 'ignored' }))

    const check = async ({ store }: Member, when: string) => {
      const stored = await readEventAt(store.state.segments, 0)
      t.strictSame(
        decodeMessage(Event, asClassicEvent(stored, 0)),
        { ...original, payload, metaData: { attempt: { data: { $case: 'textValue', value: '2' } } } },
        when
      )
      const criteria = [{ tags: ['customer=7', 'shop=1', 'added=1'], names: ['Joined'] }]
      t.same(await source(store, { from: 0, criteria }), ['joined'])
      const { current, next } = store.state.stateOf(dcbFeature).indexes
      t.same([current.version, current.staleNamesBefore, next], [0, 0, undefined])
    }
    await check(first, 'after the transformation')
    await first.close()
    const second = await openMember(options)
    await check(second, 'after a restart')

    const transformations = second.store.feature(transformationFeature)
    const id = await transformations.start('')
    for (const [changes, field] of [
      [{ payload: { ...payload, type: 'Left' } }, 'payload type'],
      [{ messageIdentifier: 'other' }, 'identifier'],
      [{ timestamp: 5 }, 'timestamp']
    ] as const)
      await t.rejects(
        transformations.change([{ id, sequence: 0, token: 0, replacement: replace(changes).get(0) }]),
        new RegExp(`has the ${field} .* cannot change this field`)
      )
    t.match(await transformations.erasures(Number.MAX_SAFE_INTEGER, 10), [
      { number: 1, count: 1, compaction: 1 }
    ])
  }
)

t.test('an append whose check missed a transformed event is rejected by apply and checked again', async t => {
  const { store, sequencer } = await openMember(dcbDisk())
  const propose = sequencer.propose.bind(sequencer)
  sequencer.propose = async (group, entry) => {
    sequencer.propose = propose
    await store.feature(aggregateFeature).append([event('a', 0)])
    await transform(store, new Map([[0, undefined]]))
    const outcome = await propose(group, entry)
    t.same(outcome, { conflict: 0, isUnchecked: true })
    return outcome
  }
  const unless = { from: 0, criteria: [{ tags: [], names: ['Happened'] }] }
  t.equal(await append(store, [{ id: 'late', name: 'Late', tags: [] }], unless), 1)
})

t.test("a transformed event that is retagged after an append's check is matched by its new name", async t => {
  const { store, sequencer } = await openMember(dcbDisk())
  await store.feature(aggregateFeature).append([event('a', 0)])
  await store.feature(dcbFeature).tags.add(tagsRequest(0, ['early=1']))
  await transform(store, new Map([[0, undefined]]))
  const propose = sequencer.propose.bind(sequencer)
  const appendUnless = (name: string) => {
    const tags = [`late=${name}`]
    sequencer.propose = async (group, entry) => {
      sequencer.propose = propose
      await store.feature(dcbFeature).tags.add(tagsRequest(0, tags))
      return propose(group, entry)
    }
    return append(store, [{ id: name, name: 'Late', tags: [] }], {
      from: 0,
      criteria: [{ tags, names: [name] }]
    })
  }
  t.equal(await appendUnless('empty'), 'conflict')
  t.equal(await appendUnless('Happened'), 1)
})
