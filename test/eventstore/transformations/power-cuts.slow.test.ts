import t from 'tap'
import { transformationFeature } from '../../../src/eventstore/index.js'
import { CrashingKeyValueStore, FaultyFileSystem, SeededRandom } from '../../../src/storage/testing.js'
import { StoreFixture } from '../store-fixture.js'
import {
  changed,
  collect,
  filesWithSecret,
  fill,
  isFinished,
  pollUntil,
  transform,
  withoutSecrets,
  wrongTokens
} from './transformation-fixture.js'

const COUNT = 60
const CHANGES = withoutSecrets(COUNT)

t.test('applying and compacting resume automatically after a power cut at any disk operation', async t => {
  let isCut = true
  let operations = 1
  for (; isCut; operations++) {
    const fs = new FaultyFileSystem({ seed: operations })
    const store = new CrashingKeyValueStore()
    const open = () =>
      StoreFixture.open({
        store,
        fs: fs.attach(),
        directory: '/data',
        event: { segmentBytesMax: 2500 },
        journalFileBytes: 64 * 1024
      })
    const first = await open()
    await adoptFeatureVersion(first)
    const events = await fill(first.store, COUNT)
    await collect(first.store, CHANGES)
    // After the power cut, the event store may no longer return the context.
    const { store: context } = first
    fs.crashAfter(operations)
    isCut = await applyAndCompact(first).then(
      () => false,
      () => true
    )
    context.endStreams()
    await new Promise(setImmediate)
    fs.crash()
    store.crash(new SeededRandom(operations))

    const second = await open()
    await applyAndCompact(second)
    t.same(
      [await wrongTokens(second.store, changed(events, CHANGES)), filesWithSecret(fs)],
      [[], []],
      `cut at ${operations}`
    )
    await second.eventStore.close()
    t.same(await wrongTokens((await open()).store, changed(events, CHANGES)), [], 'the node restarts')
  }
  t.ok(operations > 30)
})

t.test(
  'rewritten files whose state and journal are lost can be taken over and transformed again',
  async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const open = () =>
      StoreFixture.open({
        fs,
        store: new CrashingKeyValueStore(),
        directory: '/data',
        event: { takeOverUnknown: true }
      })
    const first = await open()
    await adoptFeatureVersion(first)
    const events = changed(await fill(first.store, COUNT), CHANGES)
    await transform(first.store, CHANGES)
    await first.eventStore.close()
    for (const path of fs.paths) if (path.startsWith('/data/log/')) await fs.remove(path)
    const second = await open()
    await adoptFeatureVersion(second)
    const more = new Map([[1, undefined]])
    await transform(second.store, more)
    t.same(await wrongTokens(second.store, changed(events, more)), [])
  }
)

function adoptFeatureVersion({ store, clock }: StoreFixture): Promise<void> {
  return pollUntil(() => {
    clock.advance(100)
    return store.state.featureVersion >= 3
  })
}

/** Applies and compacts, retrying only the calls that were not stored. Rejects if the worker fails. */
async function applyAndCompact({ store, clock }: StoreFixture): Promise<void> {
  const state = store.state.stateOf(transformationFeature)
  const workEnds = () =>
    pollUntil(() => {
      if (state.obstacle !== undefined) throw new Error(state.obstacle)
      if (store.state.segments.failure !== undefined) throw store.state.segments.failure
      clock.advance(50)
      return isFinished(store)
    })
  const { id, state: phase, sequence } = state.saved.newest!
  if (phase === 'ACTIVE') await store.feature(transformationFeature).apply(id, sequence, '')
  await workEnds()
  if (state.saved.compactions === 0) await store.feature(transformationFeature).compact()
  await workEnds()
}
