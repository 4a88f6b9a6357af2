import t from 'tap'
import { checkExplicitOptions } from '../../../src/eventstore/index.js'
import { streamProperties } from '../../support/stream-client.js'
import { StreamFixture } from './stream-fixture.js'

t.test('a stream that was created and resized during the upgrade locks nobody out', async t => {
  const { streams } = await StreamFixture.open({ segments: 1 }, {}, 6)
  for (const segments of [2, 3]) await streams.propose({ kind: 'update', id: 's', name: '', segments })
  const record = streams.records.get('s')!
  t.strictSame(
    Object.keys(record.definition),
    ['name', 'policy', 'parameters', 'filter'],
    'as in feature version 6'
  )
  const explicit = { from: true, segments: true, policy: true, filter: true }
  t.doesNotThrow(() => checkExplicitOptions(record, streamProperties({ segments: 2 }), explicit))
})
