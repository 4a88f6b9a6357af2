import t from 'tap'
import { OfflineSegments } from '../../../src/storage/index.js'
import { FaultyFileSystem } from '../../../src/storage/testing.js'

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
