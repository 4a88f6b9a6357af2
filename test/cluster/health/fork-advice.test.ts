import t from 'tap'
import { HealthEvaluator } from '../../../src/cluster/health/evaluator.js'
import type {
  ContextObservation,
  ForkObservation,
  NodeObservation
} from '../../../src/cluster/health/observation.js'

const NODES = ['a', 'b', 'c', 'd', 'e']

function fork(node: string, peer: string, kind: ForkObservation['kind'] = 'diverged'): ForkObservation {
  const head = { index: 9, term: 3 }
  return { node, kind, head, peer, peerId: 1, peerHead: head, isOutdated: false }
}

function contextOf(
  context: string,
  primaries: string[],
  leader: string | null,
  forks: ForkObservation[]
): ContextObservation {
  const hasStopped = (node: string) => forks.some(one => one.node === node && one.kind === 'diverged')
  return {
    context,
    leader,
    primaries: primaries.length,
    backupsNeeded: 0,
    forks,
    members: primaries.map(node => ({
      node,
      role: 'PRIMARY',
      state: hasStopped(node) ? 'stopped' : 'healthy'
    }))
  }
}

function findingsOf(...contexts: ContextObservation[]) {
  const nodes = NODES.map(
    name => ({ name, hostName: name, httpPort: 8024, connected: true }) as NodeObservation
  )
  return new HealthEvaluator().evaluate({ node: 'a', nodes, contexts }, 0).findings
}

t.test("followers count towards their leader's side of a fork, and each command names its node", async t => {
  const [finding, ...others] = findingsOf(contextOf('default', NODES, 'c', [fork('b', 'd'), fork('a', 'c')]))
  t.strictSame(others, [])
  t.match(finding, {
    title: /^The history of default has forked between a and c$/,
    meaning: 'The history on c, d and e has a quorum of the primaries; the history on a and b does not'
  })
  t.match(finding!.remedy, 'To keep the history on c, d and e: stop a and b, move their directories aside')
  t.match(
    finding!.remedy,
    '"myelin register-node -S http://a:8024 -h c" and "myelin register-node -S http://b:8024 -h c".'
  )
  t.match(finding!.remedy, 'restart a, run "myelin continue-alone -S http://a:8024"')
})

t.test(
  'members that deny each other their votes are split into sides by following their reports',
  async t => {
    const forks = ['ad', 'bc', 'cd'].map(([node, peer]) => fork(node!, peer!, 'blockedElection'))
    const [finding] = findingsOf(contextOf('default', NODES, null, forks))
    t.match(
      finding!.remedy,
      /To keep the history on a and c: stop all other nodes.*To keep the history on b and d: /
    )
  }
)

t.test('contexts share a finding only if their sides are the same', async t => {
  const withPrimaries = (context: string, third: string) =>
    contextOf(context, ['a', 'b', third], 'b', [fork('a', 'b')])
  const findings = findingsOf(withPrimaries('x', 'c'), withPrimaries('y', 'd'), withPrimaries('z', 'c'))
  t.strictSame(
    findings.map(({ contexts }) => contexts),
    [['x', 'z'], ['y']]
  )
})

t.test('the remedy does not empty a node while another context depends on it', async t => {
  const forked = contextOf('default', ['a', 'b', 'c'], 'b', [fork('a', 'b')])
  const [finding] = findingsOf(forked, contextOf('other', ['a'], 'a', []))
  t.match(
    finding!.remedy,
    'add primaries on other nodes to every context that would lose its quorum without a, stop a'
  )
})
