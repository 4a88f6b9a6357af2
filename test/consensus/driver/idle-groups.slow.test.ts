import t from 'tap'
import { MessageType } from '../../../src/consensus/core/index.js'
import { TestCluster } from './test-cluster.js'

const GROUPS = 500
const MAX_ELECTION_MS = 2500

t.test(
  'many idle groups cost only a few calls per second, and all fail over quickly when their leader dies',
  async t => {
    const cluster = await TestCluster.start({ groups: GROUPS })
    const { a, b, c } = cluster
    for (const group of a.consensus.groups()) a.consensus.campaign(group)
    await cluster.advance(1000)
    cluster.network.sent.length = 0
    const written = b.log.appends.length
    await cluster.advance(3000)
    const calls = cluster.network.sent.filter(({ from, to }) => from === 'a' && to === 'b')
    t.ok(calls.length <= 3 * 11, `${calls.length} calls to a peer in 3 seconds`)
    const messages = calls.reduce((sum, call) => sum + call.messages.length, 0)
    t.ok(messages <= GROUPS * 11, `${messages} heartbeats: one per group every 300 ms`)
    t.equal(b.log.appends.length, written, 'nothing is written')

    cluster.crash(a)
    cluster.network.sent.length = 0
    const hasLeader = (group: number) =>
      [b, c].some(({ consensus }) => consensus.status(group)?.role === 'leader')
    await cluster.until(() => b.consensus.groups().every(hasLeader), 3 * MAX_ELECTION_MS)
    const asked = cluster.network.sent
      .flatMap(call => call.messages)
      .filter(({ message }) => message.type === MessageType.vote || message.type === MessageType.preVote)
    t.ok(asked.length <= GROUPS * 10, `${asked.length} vote requests`)
  }
)
