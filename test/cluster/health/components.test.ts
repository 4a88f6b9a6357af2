import t from 'tap'
import {
  ComponentMonitor,
  DESCRIBED_PROBLEMS_MAX,
  limitProblems,
  PROBLEMS_PER_KIND_MAX
} from '../../../src/cluster/health/component-monitor.js'
import { HealthEvaluator } from '../../../src/cluster/health/evaluator.js'
import type { ClusterObservation, NodeObservation } from '../../../src/cluster/health/observation.js'
import type { ProblemReport } from '../../../src/cluster/rpc/protocol.js'
import { type HealthCheck, healthOf, ManualClock, type Problem } from '../../../src/kernel/index.js'

function problem(changes: Partial<Problem> = {}) {
  return {
    component: 'test',
    severity: 'degraded',
    title: 'It fails',
    meaning: 'Why',
    remedy: 'Fix it',
    ...changes
  } as const
}

/** Builds node a's view of a cluster whose nodes report these problems. A node without a list is down. */
function observe(byNode: Record<string, ReturnType<typeof problem>[] | undefined>): ClusterObservation {
  const nodes = Object.entries(byNode).map(([name, problems]) => ({
    ...{
      name,
      hostName: name,
      internalHostName: name,
      grpcPort: 1,
      httpPort: 2,
      grpcInternalPort: 3,
      tags: {}
    },
    ...{ connected: problems !== undefined, isEmpty: false, problems: limitProblems(problems ?? []) }
  }))
  return { node: 'a', nodes, contexts: [] }
}

t.test('an unhealthy component has a problem even if its check lists none, throws or hangs', async t => {
  const clock = new ManualClock()
  const checks: HealthCheck[] = [
    { name: 'up', check: () => ({ status: 'UP' }) },
    { name: 'warn', check: () => ({ status: 'WARN', details: { tenant: 'secret' }, problems: [] }) },
    { name: 'down', check: () => ({ status: 'DOWN' }) },
    { name: 'throws', check: () => Promise.reject(new Error('secret')) },
    { name: 'hangs', check: () => new Promise(() => {}) }
  ]
  const monitor = new ComponentMonitor(() => checks, clock)
  const first = monitor.refresh()
  await new Promise(resolve => setImmediate(resolve))
  clock.advance(10_000)
  await first
  t.same(monitor.problems.map(({ component, severity }) => `${component} ${severity}`).sort(), [
    'down broken',
    'hangs degraded',
    'throws broken',
    'warn degraded'
  ])
  t.notMatch(JSON.stringify(monitor.problems), /secret/)
})

t.test('a problem in one context never makes a component DOWN', async t => {
  t.equal(healthOf([problem({ isDown: true })]).status, 'DOWN')
  t.equal(healthOf([problem({ isDown: true, context: 'x' })]).status, 'WARN')
})

t.test('a tenant can neither inflate the report nor push out the problems of others', async t => {
  const text = `\u001b[2J\n\u202e${'x'.repeat(100_000)}`
  const hostile = (context: string) =>
    problem({ context, title: text, meaning: text, remedy: text, command: [text] })
  const flood = limitProblems([
    ...Array.from({ length: 5000 }, () => hostile('loud')),
    problem({ context: 'quiet' })
  ])
  t.equal(flood.length, PROBLEMS_PER_KIND_MAX + 1)
  t.match(flood, [{ context: 'loud', omitted: 5000 - PROBLEMS_PER_KIND_MAX }, { context: 'quiet' }])
  t.notMatch(JSON.stringify(flood), /\\u001b|\\n|\u202e|command/)
  const many = limitProblems([...Array.from({ length: 3000 }, (_, i) => hostile(`c${i % 1000}`)), problem()])
  t.match(many[0], { text: { title: 'It fails' } }, "the node's own problems come first")
  t.equal(new Set(many.map(({ context }) => context)).size, 1001, 'every context is reported')
  t.equal(many.filter(({ text }) => text !== undefined).length, DESCRIBED_PROBLEMS_MAX)
  t.ok(JSON.stringify(many).length < 300_000)
})

t.test(
  'a problem that several nodes report is one finding, which only callers with a role in its context see',
  async t => {
    const shared = problem({ context: 'x', isClusterWide: true, command: ['processors', "it's"] })
    const facts = observe({ a: [], b: [shared, problem({ severity: 'broken' })], c: [shared] })
    const { severity, findings } = new HealthEvaluator().evaluate(facts, 0)
    t.equal(severity, 'broken')
    t.same(
      findings.map(({ title, remedy }) => [title, remedy]),
      [
        ['It fails on b', 'Fix it. Then check the status: myelin status -S http://a:2'],
        ['It fails', `Fix it: myelin processors 'it'\\''s' -S http://b:2`]
      ]
    )
    t.equal(
      new HealthEvaluator().evaluate(observe({ a: [shared] }), 0, name => name !== 'x').severity,
      'works'
    )
  }
)

t.test('a symptom becomes a finding only if it lasts and has no known cause', async t => {
  const symptom = problem({ kind: 'nodeCutOff', symptomOf: { node: 'c' } })
  const evaluator = new HealthEvaluator()
  const kinds = (facts: ClusterObservation, nowMs: number) =>
    evaluator.evaluate(facts, nowMs).findings.map(({ kind }) => kind)
  for (const nowMs of [0, 60_000])
    t.same(kinds(observe({ a: [], b: [symptom], c: undefined }), nowMs), ['nodeSilent'])
  t.same(kinds(observe({ a: [], b: [symptom], c: [] }), 61_000), [])
  t.same(kinds(observe({ a: [], b: [symptom], c: [] }), 66_000), ['nodeCutOff'])
})

/** Returns the findings about problems in the form in which they arrive from other nodes, where any kind is possible. */
function findingsAbout(byNode: Record<string, ProblemReport[]>, failing: NodeObservation['failing'] = []) {
  const facts = observe({ a: [], b: [] })
  const nodes = facts.nodes.map(node => ({
    ...node,
    problems: byNode[node.name] ?? [],
    failing: node.name === 'a' ? failing : []
  }))
  return new HealthEvaluator().evaluate({ ...facts, nodes }, 0).findings
}

t.test('a kind that a node of release 0.5 reports is shown as the kind that has replaced it', async t => {
  const text = { title: 'The stream is stalled', meaning: 'Why', remedy: 'Fix it' }
  const stalled = {
    component: 'test',
    severity: 'degraded',
    context: 'x',
    isClusterWide: true,
    text
  } as const
  t.match(
    findingsAbout({ a: [{ ...stalled, kind: 'streamFailing' }], b: [{ ...stalled, kind: 'streamStalled' }] }),
    { length: 1, 0: { kind: 'streamFailing', title: text.title } },
    'both releases report the same problem'
  )
  t.match(findingsAbout({ b: [{ component: 'test', kind: 'quotaReached', severity: 'broken' }] }), [
    { kind: 'quotaLow', severity: 'broken', remedy: 'findings.md#quotalow' }
  ])
})

t.test('a failed replica explains an unreadable directory, but not a failing state store', async t => {
  const problems = ['diskSpace', 'db'].map(
    component => ({ component, kind: 'storageFailed', severity: 'broken' }) as const
  )
  const findings = findingsAbout({ a: problems }, [{ context: 'x', work: 'storage', reason: 'EIO' }])
  t.same(
    findings.map(({ kind, component = 'cluster' }) => `${kind} ${component}`),
    ['storageFailed db', 'storageFailed cluster']
  )
})
