import t from 'tap'
import { builtInFeatures } from '../../src/eventstore/assemble.js'
import { encodeEntry, entryBody } from '../../src/eventstore/core/entry.js'
import { defineFeature } from '../../src/eventstore/core/feature.js'
import { configureFeature, FeatureSet } from '../../src/eventstore/core/feature-set.js'
import { bucketForContext } from '../../src/eventstore/core/state/keys.js'
import { aggregateFeature, snapshotFeature } from '../../src/eventstore/index.js'
import { TAG_LIMITS } from '../support/tag-limits.js'
import { event } from './store-fixture.js'
import { GroupHistory, Member, transferState } from './transfer-fixture.js'
import { disk } from './transfer-pair.js'

const BookmarkEntry = { put: 200 }
const BookmarkKey = { bookmark: 0x7e }

interface BookmarkDeps {
  readonly aggregates: { highestSequence(aggregateId: string): Promise<number> }
}

/** A test-only feature that records how far each aggregate has been read, and counts the bookmarks ever set. */
const bookmarkFeature = defineFeature({
  name: 'bookmarks',
  entryKinds: BookmarkEntry,
  keyKinds: BookmarkKey,
  initial: 0,
  open({ overlay, keySpace }, saved: number) {
    const bucket = bucketForContext(BookmarkKey.bookmark, keySpace)
    let count = saved
    return {
      prepare: () => undefined,
      apply(_header: unknown, { data }: { data: Buffer }) {
        const [id, sequence] = JSON.parse(entryBody(data).toString()) as [string, number]
        overlay.put(bucket, Buffer.from(id), Buffer.from(String(sequence)))
        count++
      },
      save: () => count,
      list: async () => (await overlay.range(bucket, {})).map(({ suffix, value }) => `${suffix}@${value}`)
    }
  },
  cut: () => 0,
  serve: (store, state, { aggregates }: BookmarkDeps) => ({
    async put(aggregateId: string) {
      const body = JSON.stringify([aggregateId, await aggregates.highestSequence(aggregateId)])
      await store.propose(encodeEntry(store.header(BookmarkEntry.put), Buffer.from(body)))
    },
    content: () => state.read(async own => ({ count: own.save(), bookmarks: await own.list() }))
  })
})

const builtIn = builtInFeatures({ tags: TAG_LIMITS, checkSnapshotSequence: true })
const { aggregates } = builtIn
const features = [configureFeature(bookmarkFeature, { aggregates })]

async function leaderWithBookmarks() {
  const history = new GroupHistory()
  const options = disk(history, { features })
  const leader = await Member.open(options)
  await leader.store.feature(aggregateFeature).append([event('a', 0), event('a', 1), event('b', 0)])
  for (const id of ['a', 'b', 'a']) await leader.store.feature(bookmarkFeature).put(id)
  return { leader, options, history }
}

const EXPECTED = { count: 3, bookmarks: ['a@1', 'b@0'] }

t.test('the keys and the saved value of an added feature survive a restart', async t => {
  const { leader, options, history } = await leaderWithBookmarks()
  t.same(await leader.store.feature(bookmarkFeature).content(), EXPECTED)
  await leader.close()

  // With an empty log, all state must come from the checkpoint.
  const restarted = await Member.open({ ...options, known: 0 })
  t.equal(restarted.sequencer.position.index, history.lastIndex)
  t.same(await restarted.store.feature(bookmarkFeature).content(), EXPECTED)
  await restarted.close()
})

t.test('a state transfer carries an added feature, and its API reads the new state', async t => {
  const { leader, history } = await leaderWithBookmarks()
  const follower = await Member.open(disk(history, { features, isLeader: false }))
  const bookmarks = follower.store.feature(bookmarkFeature)
  t.same(await bookmarks.content(), { count: 0, bookmarks: [] })

  await transferState(leader, follower)
  t.same(await bookmarks.content(), EXPECTED)

  await leader.store.feature(bookmarkFeature).put('c')
  await follower.sequencer.follow(history.lastIndex)
  t.same(await bookmarks.content(), { count: 4, bookmarks: ['a@1', 'b@0', 'c@-1'] })
  await leader.close()
  await follower.close()
})

t.test('deleting a context deletes the keys of an added feature', async t => {
  const { leader, options } = await leaderWithBookmarks()
  const countKeys = async () => {
    const range = { gte: Buffer.of(BookmarkKey.bookmark), lt: Buffer.of(BookmarkKey.bookmark + 1) }
    let count = 0
    for await (const _ of options.store.iterate(range)) count++
    return count
  }
  await leader.checkpoint()
  t.equal(await countKeys(), 2)
  await leader.deleteContext()
  t.equal(await countKeys(), 0)
  await leader.close()
})

t.test('rejects a feature list that is ambiguous or incomplete', async t => {
  const adding = (changes: Partial<typeof bookmarkFeature>) => () =>
    new FeatureSet([
      ...Object.values(builtIn),
      configureFeature({ ...bookmarkFeature, ...changes }, { aggregates })
    ])
  t.doesNotThrow(adding({}))
  t.throws(adding({ name: 'snapshots' }), /name snapshots is used twice/)
  t.throws(adding({ name: 'segments' }), /name segments is used twice/)
  t.throws(adding({ entryKinds: aggregateFeature.entryKinds }), /entry kind 1 is used twice/)
  t.throws(adding({ keyKinds: snapshotFeature.keyKinds! }), /key kind \d+ is used twice/)
  t.throws(
    () => new FeatureSet(features),
    /aggregateEvents is a dependency of another feature, but is not in the feature list/
  )
  // @ts-expect-error The snapshot API has no `highestSequence`.
  configureFeature(bookmarkFeature, { aggregates: builtIn.snapshots })
  // @ts-expect-error A provider must have been configured before, which rules out cycles.
  configureFeature(bookmarkFeature, { aggregates: aggregateFeature })
  // @ts-expect-error A dependency is missing.
  configureFeature(bookmarkFeature, {})
})

t.test('opens a feature after those that it uses, wherever it is in the list', async t => {
  const { all, inOpeningOrder } = new FeatureSet([...features, ...Object.values(builtIn)])
  t.equal(all[0], bookmarkFeature)
  for (const { feature, uses } of [...features, ...Object.values(builtIn)])
    for (const used of Object.values(uses))
      t.ok(inOpeningOrder.indexOf(used.feature) < inOpeningOrder.indexOf(feature), feature.name)
})

t.test('a checkpoint has the fields of release 0.5, in the same order', async t => {
  const { leader } = await leaderWithBookmarks()
  const { aggregateEvents, deletion, switchOver, bookmarks: _, ...stored } = leader.store.state.save()
  t.strictSame([aggregateEvents, deletion, switchOver], [undefined, undefined, undefined])
  t.equal(
    Object.keys(stored).join(' '),
    'segments aggregates snapshots schedules streams transformations dcb retention keyedSnapshots plugins receipts keySpace'
  )
  await leader.close()
})
