import t from 'tap'
import { STREAM_FEATURE_VERSION } from '../../src/eventstore/features/streams/stream-state.js'
import { TRANSFORMATION_FEATURE_VERSION } from '../../src/eventstore/features/transformations/transformation-entries.js'
import { streamFeature, transformationFeature } from '../../src/eventstore/index.js'
import { streamProperties } from '../support/stream-client.js'
import { runPendingWork } from './streams/stream-fixture.js'
import { GroupHistory, Member } from './transfer-fixture.js'
import { disk } from './transfer-pair.js'

const FEATURES: { name: string; version: number; use(member: Member): Promise<unknown> }[] = [
  {
    name: 'Persistent streams',
    version: STREAM_FEATURE_VERSION,
    use: ({ store }) => store.feature(streamFeature).create('s', streamProperties())
  },
  {
    name: 'Transformations',
    version: TRANSFORMATION_FEATURE_VERSION,
    use: ({ store }) => store.feature(transformationFeature).start('a test')
  }
]

for (const { name, version, use } of FEATURES)
  t.test(`${name} are rejected with an explanation until all members support them`, async t => {
    const member = await Member.open(disk(new GroupHistory()))
    member.machine.useFeatureVersion!(version - 1)
    let isSettled = false
    const attempt = use(member).finally(() => (isSettled = true))
    const refused = t.rejects(attempt, {
      code: 'AXONIQ-2311',
      message: new RegExp(`^${name} cannot be used .* runs an older version .* Nothing was changed`)
    })
    while (!isSettled) {
      member.clock.advance(1000)
      await runPendingWork()
    }
    await refused

    member.machine.useFeatureVersion!(version)
    await t.resolves(use(member))
  })
