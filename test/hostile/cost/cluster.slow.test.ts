import t from 'tap'
import { Random } from '../support/random.js'
import { isFullRun } from '../support/server-monitor.js'
import { MIB } from './attack.js'
import { fuzzCosts } from './fuzzer.js'

/** One flood for each way in which a cluster or a plugin holds memory or takes time. Examples are sent to these targets only. */
const SHORT_FORM = [
  'plugin webhook: a backlog of empty objects',
  'plugin encryption: a backlog of escaped characters',
  'GET /internal/dashboard/(state|events): unread requests',
  'event.EventStore/AppendEvent: unread padded calls',
  'event.EventStore/ListAggregateEvents: partly read calls',
  'myelin.Erasure/(ReadEvents|ListCopies|ListCopies on DCB): partly read calls',
  'query.QueryService/Query with a rule: unread calls',
  'command.CommandService/Dispatch: unread padded calls',
  'event.dcb.DcbEventScheduler/ScheduleEvent: unread calls with dense event.metadata'
]

await t.test(
  'neither a follower nor an active plugin lets one tenant exhaust a node',
  { skip: process.platform !== 'linux' && 'needs /proc' },
  async t => {
    const { attacks, bystanderRounds, findings } = await fuzzCosts({
      isCluster: true,
      memoryBytesMax: 64 * MIB,
      shares: { cheap: 1, request: 0, flood: 1 },
      only: isFullRun ? undefined : new RegExp(`^(${SHORT_FORM.join('|')})$`),
      isExhaustive: true,
      random: Random.seeded()
    })
    t.same(findings, [], 'no bound is exceeded')
    t.ok(attacks >= 16, 'all attacks were found')
    t.ok(bystanderRounds > 0, 'the other tenant was served')
  }
)
