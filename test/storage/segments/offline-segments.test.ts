import t from 'tap'
import { OfflineSegments } from '../../../src/storage/index.js'
import { FaultyFileSystem } from '../../../src/storage/testing.js'
import { checkpoint, fileOf, newDisk, openEmpty } from './stores.js'
import { Model, optionsOn } from './transactions.js'

t.test("describe fsyncs the checkpoint's segment, even if no record follows the checkpoint", async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const path = '/events/00000000000000000000.events'
  const file = await fs.open(path, 'create')
  await file.write([Buffer.from('a footer')], 0)
  await new OfflineSegments({ fs, directory: '/events', suffix: '.events' }).describe({
    segment: 0,
    length: 0,
    nextToken: 0
  })
  t.equal(fs.files.get(path)!.syncedContent.toString(), 'a footer')
})

/** Creates the sealed segments 0 and 2 and the active segment 4, and describes them. */
async function described() {
  const disk = newDisk()
  const model = new Model()
  const segments = await openEmpty(disk)
  for (let i = 0; i < 5; i++) model.append(segments, [1500])
  const at = await checkpoint(segments)
  const offline = new OfflineSegments(optionsOn(disk))
  const summaries = await offline.describe(at)
  return { disk, model, segments, at, offline, summaries, verify: () => offline.verify(summaries, at) }
}

t.test('verify rejects files that are unexpected, missing or longer than described', async t => {
  const { disk, model, segments, verify } = await described()
  await verify()
  const sealed = disk.contentOf(fileOf(2))
  disk.put(fileOf(1), sealed)
  await t.rejects(verify(), /01\.events is corrupt .* belongs to another store/)
  disk.put(fileOf(1), undefined)
  disk.put(fileOf(2), undefined)
  await t.rejects(verify(), /02\.events is corrupt .* the file is missing/)
  disk.put(fileOf(2), sealed)
  model.append(segments, [10])
  await segments.flush()
  await t.rejects(verify(), /more events than expected/)
})

t.test('verify rejects an active segment with different events, and a stub that has changed', async t => {
  const { disk, segments, at, offline, summaries } = await described()
  const last = summaries.at(-1)!
  await t.rejects(offline.verify(summaries.with(-1, { ...last, recordsCrc: 1 }), at), /different events/)
  await segments.retention.offload(summaries[0]!, { kind: 'attested', nodes: ['b'], required: 1 }, () => true)
  const withStub = await offline.describe(at)
  await offline.verify(withStub, at)
  disk.flipBit(fileOf(0), 20, 0)
  await t.rejects(offline.verify(withStub, at), /the stub has changed/)
})

t.test('describe ends at a segment whose footer was torn after the checkpoint', async t => {
  const { disk, offline, summaries } = await described()
  const { dataLength } = summaries[0]!
  disk.flipBit(fileOf(0), dataLength, 0)
  t.same(await offline.describe({ segment: 0, length: 0, nextToken: 0 }), [
    { ...summaries[0], fileLength: dataLength }
  ])
})
