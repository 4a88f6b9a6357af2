import t from 'tap'
import { HealthEvaluator } from '../../../src/cluster/health/evaluator.js'
import { findDependenciesOn } from '../../../src/cluster/health/node-check.js'
import type {
  ClusterObservation,
  ContextObservation,
  ForkObservation,
  MemberObservation,
  MemberState,
  NodeObservation
} from '../../../src/cluster/health/observation.js'

const PORTS = { grpcPort: 8124, httpPort: 8024, grpcInternalPort: 8224 }
const p = (node: string, state: MemberState = 'healthy'): MemberObservation => ({
  node,
  role: 'PRIMARY',
  state
})
const backup = (node: string, state: MemberState = 'healthy'): MemberObservation => ({
  node,
  role: 'ACTIVE_BACKUP',
  state
})

function context(name: string, leader: string | null, ...members: MemberObservation[]): ContextObservation {
  const primaries = members.filter(({ role, state }) => role === 'PRIMARY' && state !== 'catchingUp').length
  const backupsNeeded = members.some(({ role }) => role === 'ACTIVE_BACKUP') ? 1 : 0
  return { context: name, leader, primaries, backupsNeeded, members }
}

/** Builds the cluster facts. A node that is unreachable or empty in any context has that state in the node list too. */
function cluster(...contexts: ContextObservation[]): ClusterObservation {
  const members = contexts.flatMap(({ members }) => members)
  const nodes = [...new Set(members.map(({ node }) => node))].map(name => {
    const is = (expected: MemberState) =>
      members.some(({ node, state }) => node === name && state === expected)
    const isEmpty = is('empty')
    return {
      name,
      hostName: name,
      internalHostName: name,
      ...PORTS,
      tags: {},
      connected: !isEmpty && !is('unreachable'),
      isEmpty
    }
  })
  return { node: 'a', nodes, contexts }
}

const evaluate = (...contexts: ContextObservation[]) =>
  new HealthEvaluator().evaluate(cluster(...contexts), 1000)

t.test('the cluster is healthy only if every member is healthy', async t => {
  const well = { severity: 'works', findings: [] }
  t.same(evaluate(), well)
  t.same(evaluate(context('x', 'a', p('a'))), well, 'a single node')
  t.same(evaluate(context('x', 'a', p('a'), p('b'), p('c'), backup('d'))), well)
  const others: Partial<Record<MemberState, string>> = {
    unreachable: 'nodeSilent',
    empty: 'nodeEmpty',
    stopped: 'replicaUnhealthy',
    lagging: 'copyLate',
    diskFull: 'disksFull',
    catchingUp: 'copyIncomplete'
  }
  for (const [state, kind] of Object.entries(others)) {
    const found = evaluate(context('x', 'a', p('a'), p('b'), p('c', state as MemberState)))
    t.match(found, { severity: 'degraded', findings: [{ kind, nodes: ['c'], contexts: ['x'], since: 1000 }] })
    t.equal(found.findings.length, 1)
  }
})

t.test('reports whether one more failure would block a context', async t => {
  const meaning = (...members: MemberObservation[]) =>
    evaluate(context('x', 'a', ...members)).findings[0]?.meaning
  const atRisk = 'Service is not affected, but one more node failure would block appends to x'
  t.match(
    meaning(p('a'), p('b'), p('c', 'unreachable')),
    /^Applications on the other nodes can append and read events, but one more node failure would block appends to x\. If c is running, its applications/
  )
  t.match(meaning(p('a'), p('b'), p('c'), p('d'), p('e', 'unreachable')), /read events\. If e is running/)
  t.notMatch(
    meaning(p('a'), p('b', 'unreachable'), p('c', 'unreachable')),
    /can append/,
    'a has yet to step down'
  )
  t.equal(meaning(p('a'), backup('b'), backup('c', 'unreachable')), atRisk, 'one of two active backups')
  const passive = { node: 'b', role: 'PASSIVE_BACKUP' }
  t.equal(meaning(p('a'), { ...passive, state: 'unreachable' }), 'Service is not affected')
  t.equal(meaning(p('a'), { ...passive, state: 'catchingUp' }), 'Service is not affected')
  t.match(meaning(p('a'), p('b', 'catchingUp')), /one more node failure/, 'a still has the only replica')
})

t.test('says who is affected on each side of a partition', async t => {
  const cutOff = (node: string, isCertain: boolean, clients: number, state?: MemberState) => ({
    ...p(node, state),
    cutOff: { isCertain, clients }
  })
  const findings = (leader: string | null, ...members: MemberObservation[]) =>
    evaluate(context('x', leader, ...members)).findings
  t.match(findings('a', p('a'), p('b'), cutOff('c', false, 0, 'stopped')), {
    length: 1,
    0: {
      kind: 'nodeCutOff',
      severity: 'degraded',
      nodes: ['c'],
      meaning: /^Applications on c cannot append.*No client/
    }
  })
  t.match(findings('a', p('a'), p('b'), cutOff('c', true, 2)), [
    { kind: 'nodeCutOff', severity: 'broken', meaning: /2 clients are still connected/ }
  ])
  t.same(
    findings(null, cutOff('a', true, 0), p('b'), p('c', 'unreachable')).map(({ kind, severity }) => [
      kind,
      severity
    ]),
    [
      ['nodeCutOff', 'broken'],
      ['nodeSilent', 'degraded']
    ],
    'a node that reaches a follower does not report an election'
  )
  t.match(findings(null, cutOff('a', false, 1), p('b', 'unreachable'), p('c', 'unreachable')), {
    length: 1,
    0: {
      kind: 'noMajority',
      meaning: /If the unreachable nodes are running, then a is cut off.*1 client is still connected/
    }
  })
})

t.test('after a quorum loss, names the nodes that can restore the quorum', async t => {
  const found = evaluate(context('x', null, p('a'), p('b', 'unreachable'), p('c', 'unreachable')))
  t.match(found, { severity: 'broken', findings: [{ kind: 'noMajority', nodes: ['b', 'c'] }] })
  t.equal(found.findings.length, 1, 'the same nodes are not reported twice')
  t.match(found.findings[0], {
    title: 'Appends to x are blocked',
    meaning: 'b and c are unreachable, and the remaining primaries do not form a quorum',
    remedy: /^Start b and c again; a majority of the primaries is sufficient/
  })
  const [first, second] = evaluate(
    context('x', null, p('a'), p('b', 'unreachable'), p('c', 'empty'))
  ).findings
  t.match(first, { kind: 'noMajority', nodes: ['b'], remedy: /^Start b again/ })
  t.match(second, { kind: 'nodeEmpty', nodes: ['c'], remedy: /register it again once a quorum is available/ })
})

t.test('offers recovery of a single context only while _admin has a quorum', async t => {
  const lost = context('x', null, p('a'), p('b', 'unreachable'))
  const remedy = (admin: ContextObservation) =>
    evaluate(admin, lost).findings.find(({ contexts }) => contexts.includes('x'))?.remedy
  t.match(remedy(context('_admin', 'a', p('a'))), /continue-alone -c x -S/)
  t.match(
    remedy(context('_admin', null, p('a'), p('b', 'unreachable'), p('c', 'unreachable'))),
    /continue-alone -S/
  )
})

t.test(
  'the recovery command works from outside _admin and with HTTPS, and names a node that has the events',
  async t => {
    const lost = context('x', null, p('a', 'unreachable'), backup('b'))
    const admin = context('_admin', null, p('a', 'unreachable'), p('c'))
    const http = { scheme: 'https', contextPath: '/myelin' } as const
    for (const { remedy } of new HealthEvaluator().evaluate({ ...cluster(admin, lost), node: 'b', http }, 0)
      .findings)
      t.match(remedy, /continue-alone -S https:\/\/b:8024\/myelin$/)
  }
)

t.test('proposes a backup instead of recovery if no other node has a replica', async t => {
  const { findings } = evaluate(context('_admin', 'a', p('a')), context('x', null, p('b', 'unreachable')))
  const { remedy } = findings.find(({ kind }) => kind === 'noMajority')!
  t.match(remedy, /^Start b again\. If it is permanently lost, restore a backup/)
  t.notMatch(remedy, /continue-alone/)
})

t.test('proposes a survivor that has the offloaded events', async t => {
  const secondary: MemberObservation = { node: 's', role: 'SECONDARY', state: 'healthy' }
  const lost = context('x', null, { ...p('a'), offloadedBefore: 30 }, p('b', 'unreachable'), secondary)
  const { findings } = evaluate(context('_admin', null, p('a'), p('b', 'unreachable')), lost)
  t.match(findings[0]?.remedy, /continue-alone -S http:\/\/s:8024$/)
})

t.test('proposes a survivor whose events are intact', async t => {
  const corrupt = { group: 1, ranges: [[2, 3]], isClosed: false } as const
  const lost = context('x', null, { ...p('a'), corrupt }, p('b', 'unreachable'), backup('c'))
  const { findings } = evaluate(context('_admin', null, p('a'), p('b', 'unreachable')), lost)
  t.match(findings.find(({ kind }) => kind === 'noMajority')?.remedy, /continue-alone -S http:\/\/c:8024$/)
})

t.test('advises registering, not starting, an active backup that is running without its data', async t => {
  const { findings } = evaluate(context('x', 'a', p('a'), backup('b', 'empty')))
  t.match(findings, [{ kind: 'backupMissing', remedy: /register-node -S http:\/\/b:8024/ }])
})

t.test('nodes without a replica cannot restore the quorum, even if all are connected', async t => {
  const two = { ...context('x', null, p('a'), p('b', 'empty'), p('c', 'catchingUp')), primaries: 2 }
  t.match(evaluate(two).findings[0], {
    kind: 'copiesLost',
    nodes: ['b', 'c'],
    remedy: /recover from the quorum loss/
  })
})

t.test('does not advise recovery while the members of a new context are still starting', async t => {
  const secondary: MemberObservation = { node: 's', role: 'SECONDARY', state: 'catchingUp' }
  const starting = context('x', null, p('a', 'catchingUp'), p('b', 'catchingUp'), secondary)
  t.match(evaluate({ ...starting, isMembershipUnknown: true }).findings, [{ kind: 'noLeader' }])
})

t.test('reports an election in progress if a quorum is reachable but there is no leader', async t => {
  t.match(evaluate(context('x', null, p('a'), p('b'), p('c', 'unreachable'))).findings[0], {
    severity: 'broken',
    kind: 'noLeader',
    nodes: ['a', 'b']
  })
})

t.test('a missing active backup blocks all appends', async t => {
  const found = evaluate(context('x', 'a', p('a'), p('b'), backup('c', 'unreachable'))).findings
  t.match(found, [{ severity: 'broken', kind: 'backupMissing', nodes: ['c'], contexts: ['x'] }])
  t.match(found[0]!.remedy, 'myelin add-node-to-context -c x -n c -r PASSIVE_BACKUP')
})

t.test('full disks block a context once the remaining primaries do not form a quorum', async t => {
  t.match(evaluate(context('x', 'a', p('a', 'diskFull'))), {
    severity: 'broken',
    findings: [{ kind: 'disksFull', nodes: ['a'] }]
  })
  t.match(evaluate(context('x', 'a', p('a'), p('b'), p('c', 'diskFull'))), { severity: 'degraded' })
})

t.test(
  'reports one finding per cause with all its contexts, and describes _admin by the operations that need it',
  async t => {
    const members = [p('a'), p('b', 'unreachable')]
    const names = ['_admin', 'k', 'l', 'm', 'n', 'o', 'q', 'r']
    const [finding, ...others] = evaluate(...names.map(name => context(name, null, ...members))).findings
    t.same(others, [])
    t.same(finding?.contexts, names)
    t.equal(finding?.title, 'Appends to k, l, m, n, o and 2 more are blocked')
    t.match(finding?.meaning, /Changes to nodes, contexts and users are also blocked$/)
    t.equal(
      evaluate(context('_admin', null, ...members)).findings[0]?.title,
      'Changes to nodes, contexts and users are blocked'
    )
  }
)

t.test('keeps the start time of a finding even if its cause changes', async t => {
  const evaluator = new HealthEvaluator()
  const sinceAt = (nowMs: number, ...members: MemberObservation[]) =>
    evaluator.evaluate(cluster(context('x', null, ...members)), nowMs).findings[0]?.since
  t.equal(sinceAt(1000, p('a'), p('b')), 1000)
  t.equal(sinceAt(5000, p('a'), p('b', 'unreachable')), 1000)
  evaluator.evaluate(cluster(context('x', 'a', p('a'), p('b'))), 6000)
  t.equal(sinceAt(7000, p('a'), p('b', 'unreachable')), 7000)
})

t.test('omits contexts that the caller is not allowed to see', async t => {
  const facts = cluster(
    context('x', null, p('a'), p('b', 'unreachable')),
    context('secret', null, p('a'), p('c', 'unreachable'))
  )
  const found = new HealthEvaluator().evaluate(facts, 1000, name => name === 'x')
  t.notMatch(JSON.stringify(found), 'secret')
  t.match(found, {
    severity: 'broken',
    findings: [{ contexts: ['x'] }, { kind: 'nodeSilent', nodes: ['c'] }]
  })
})

t.test('a node that is configured to join a cluster automatically reports why it has not', async t => {
  const facts = { ...cluster(), notJoined: 'No node answers at b:8224' }
  t.match(new HealthEvaluator().evaluate(facts, 1000), {
    severity: 'broken',
    findings: [{ kind: 'notJoined', nodes: ['a'], meaning: /No node answers at b:8224/ }]
  })
})

t.test('counts intact events only on replicas that are reachable and store those events', async t => {
  const corrupt = (member: MemberObservation, ...ranges: [number, number][]): MemberObservation => ({
    ...member,
    corrupt: { group: 1, ranges, isClosed: member.state === 'stopped' }
  })
  const found = (leader: string | null, ...members: MemberObservation[]) =>
    evaluate(context('x', leader, ...members)).findings.map(({ severity, title }) => `${severity}: ${title}`)
  const secondary: MemberObservation = { node: 's', role: 'SECONDARY', state: 'healthy' }
  t.same(found('a', corrupt(p('a'), [5, 6]), p('b'), p('c')), [
    'degraded: Event 5 of x: 2 of 3 replicas are intact'
  ])
  t.same(found('a', corrupt(p('a'), [5, 20]), corrupt(p('b'), [0, 8]), corrupt(p('c'), [30, 31])), [
    'degraded: Events 5-7 of x: 1 of 3 replicas are intact'
  ])
  t.same(found('a', corrupt(p('a'), [5, 6]), corrupt(p('b'), [5, 6]), p('c', 'unreachable')), [
    'broken: Event 5 of x: no replica is intact',
    'degraded: c is unreachable'
  ])
  t.same(found('a', { ...p('a'), offloadedBefore: 10 }, corrupt(secondary, [8, 12])), [
    'broken: Events 8-9 of x: no replica is intact'
  ])
  t.same(
    found(null, corrupt(p('a', 'stopped'), [1, 2]), corrupt(p('b', 'stopped'), [2, 3]), p('c')),
    ['broken: Events 1-2 of x: 2 of 3 replicas are intact'],
    'closed replicas reopen automatically, so quorum-loss recovery is not advised'
  )
  const two = evaluate(
    ...['x', 'y'].map((name, i) => context(name, 'a', corrupt(p('a'), [i, i + 1]), p('b')))
  )
  t.same(
    two.findings.map(({ contexts }) => contexts),
    [['x'], ['y']]
  )
})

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
    findings.filter(({ kind }) => kind === 'historyForked').map(({ contexts }) => contexts),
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

t.test('a nearly full disk blocks appends on a leader that cannot hand over, and on no follower', async t => {
  const severity = (...members: MemberObservation[]) => evaluate(context('x', 'a', ...members)).severity
  const stuck = (node: string) => ({ ...p(node, 'diskFull'), isStuck: true })
  t.equal(severity(p('a', 'diskFull'), p('b'), p('c', 'unreachable')), 'broken')
  t.equal(severity(p('a', 'diskFull'), p('b'), p('c')), 'degraded')
  t.equal(severity(p('a'), p('b', 'diskFull'), p('c', 'diskFull')), 'degraded')
  t.equal(severity(p('a'), stuck('b'), stuck('c')), 'broken')
})

t.test('a member that is connected is not called unreachable', async t => {
  const [finding] = evaluate(context('x', null, p('a'), p('b', 'stopped'), p('c', 'unreachable'))).findings
  t.match(finding, {
    kind: 'noMajority',
    meaning: /^c is unreachable; b is running but has a full or stalled/
  })
})

t.test('no finding says that applications can append while the last known leader is unreachable', async t => {
  const [finding] = evaluate(context('x', 'c', p('a'), p('b'), p('c', 'unreachable'))).findings
  t.match(finding, { kind: 'nodeSilent', meaning: /^c is not fully available/ })
})

t.test('a member that is behind cannot take the place of another', async t => {
  const behind = (node: string) => ({ ...p(node), isBehind: true })
  const five = context('x', 'a', p('a'), p('b'), p('c'), behind('d'), p('e', 'unreachable'))
  t.match(evaluate(five).findings, [{ meaning: /one more node failure would block/ }])
  t.match(findDependenciesOn('b', cluster(context('x', 'a', p('a'), p('b'), behind('c')))), [
    /no quorum without b/
  ])
})

t.test('no finding says that applications can append while a quota rejects their appends', async t => {
  const facts = cluster(context('x', 'a', p('a'), p('b'), p('c', 'unreachable')))
  const problems = [{ component: 'quota', kind: 'quotaLow', severity: 'broken', context: 'x' }] as const
  const nodes = facts.nodes.map(node => (node.name === 'a' ? { ...node, problems } : node))
  const { findings } = new HealthEvaluator().evaluate({ ...facts, nodes }, 0)
  t.match(findings, [{ kind: 'quotaLow' }, { kind: 'nodeSilent', meaning: /^c is not fully available/ }])
})

t.test('a finding about unreachable nodes names the addresses that were dialled', async t => {
  for (const [leader, b] of [
    ['a', 'healthy'],
    [null, 'unreachable']
  ] as const) {
    const facts = cluster(context('x', leader, p('a'), p('b', b), p('c', 'unreachable')))
    const whyUnreachable = 'c:8224 (10.0.0.3) did not respond'
    const nodes = facts.nodes.map(node => (node.name === 'c' ? { ...node, whyUnreachable } : node))
    const [finding] = new HealthEvaluator().evaluate({ ...facts, nodes }, 0).findings
    t.match(finding!.meaning, `When a last tried, ${whyUnreachable}`)
  }
})
