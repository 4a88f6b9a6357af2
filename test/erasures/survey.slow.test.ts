import t, { type Test } from 'tap'
import { ReplicatedStates } from '../../src/activation/index.js'
import { type CopyListing, ErasureSurvey } from '../../src/erasures/index.js'
import {
  aggregateFeature,
  ERASURE_FEATURE_VERSION,
  erasureTraceOf,
  transformationFeature
} from '../../src/eventstore/index.js'
import { checkpointed, until } from '../cluster/memory/memory-nodes.js'
import { virtualTime } from '../cluster/memory/virtual-time.js'
import { CONTEXT, eventually, TieredNodes } from '../cluster/retention/tiered-nodes.js'
import { event } from '../eventstore/store-fixture.js'
import {
  beginApplying,
  filesWithSecret,
  SECRET
} from '../eventstore/transformations/transformation-fixture.js'

const ERASE = 'myelin erase: some events'

/** Forms a cluster whose nodes serve the survey. The leader is the only PRIMARY. */
async function form(t: Test, roles: Record<string, string>) {
  const tiered = await TieredNodes.form(t, roles)
  const { nodes } = tiered
  const leader = Object.keys(roles).find(name => roles[name] === 'PRIMARY')!
  const surveys = new Map<string, ErasureSurvey>()
  /** What the plugins of each node list. */
  const listings = new Map<string, () => Promise<CopyListing>>()
  const serve = (name: string) => {
    const { cluster } = nodes.node(name)
    const sources = () => (listings.has(name) ? [{ list: listings.get(name)! }] : [])
    surveys.set(name, new ErasureSurvey(cluster, sources, virtualTime))
    nodes.links.serve(name, surveys.get(name)!.methods)
  }
  for (const name of Object.keys(roles)) serve(name)
  await nodes.settled()
  await until('erasures are recorded', () => tiered.store(leader).featureVersion >= ERASURE_FEATURE_VERSION)
  const transformations = (name = leader) => tiered.store(name).feature(transformationFeature)
  const list = (via = 'a', context = CONTEXT) =>
    surveys.get(via)!.list({ context, before: 1000, limit: 100, copies: true })
  const states = async () =>
    (await list()).erasures[0]!.members.map(({ node, oldContent }) => `${node} ${oldContent}`).join(', ')
  const store = async (on = leader) => {
    await tiered
      .store(on)
      .feature(aggregateFeature)
      .append([event(nodes.randomId(), 0, 1000, SECRET)])
    return tiered.store(on).lastToken()
  }
  const apply = async (description: string, tokens: readonly number[], on = leader) => {
    const id = await transformations(on).start(description)
    for (const [sequence, token] of tokens.entries())
      await transformations(on).change([{ id, sequence, token, replacement: undefined }])
    await transformations(on).apply(id, tokens.length - 1, 'officer')
  }
  const applied = (on = leader) =>
    until('the transformation is applied', () => transformations(on).progress.newest?.state === 'APPLIED')
  return {
    tiered,
    nodes,
    listings,
    serve,
    /** Makes a node refuse the calls of the survey. */
    mute(name: string) {
      nodes.links.methodsOf(name).serve([])
      nodes.links.methodsOf(name).serveNodes(() => nodes.node(name).cluster.service.methods)
    },
    transformations,
    list,
    states,
    store,
    apply,
    applied,
    /** Stores the secret and erases it, as a command does that is killed before it compacts. */
    async erase(description = ERASE, on = leader) {
      await apply(description, [await store(on)], on)
      await applied(on)
    },
    shred: () =>
      new ReplicatedStates(nodes.node(leader).cluster, virtualTime)
        .open('vault', CONTEXT)
        .put(new Map([['jane', 'gone']]), { erasedBy: 'officer' }),
    becomes: (expected: string) => until(expected, async () => (await states()) === expected)
  }
}

t.test('an erasure is complete only once every member has reported that its disks are clean', async t => {
  const cluster = await form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: '', d: '' })
  const { tiered, nodes, list, states, becomes } = cluster
  await tiered.admin.setMember(CONTEXT, { node: 'c', role: 'MESSAGING_ONLY' })
  await nodes.settled()
  await tiered.untilEvent(await cluster.store(), 'b')
  await checkpointed(nodes.node('b'), tiered.group)
  const { filter } = nodes.network
  nodes.network.filter = (from, to) => from !== 'b' && to !== 'b'
  await cluster.apply(`Forget ${SECRET.split(',')[0]}`, [0])
  await cluster.applied()
  t.match((await list('d')).erasures, [
    { number: 1, kind: 'transformation', requester: 'officer', events: 1, isComplete: false }
  ])
  t.notMatch(JSON.stringify(await list('c')), /Jane/, 'the description may name a person')
  t.equal(await states(), 'a kept, b kept')

  await cluster.transformations().compact()
  await becomes('a erased, b kept')
  t.match((await list()).erasures[0]!.members[1], { obstacle: 'it has not received the erasure' })

  const disk = nodes.crash('b')
  nodes.network.filter = filter
  t.equal(await states(), 'a erased, b unknown')
  t.match(await list(), { erasures: [{ isComplete: false }], unchecked: [{ node: 'b' }] })
  t.not(filesWithSecret(disk.fs).length, 0)

  await nodes.start('b', disk)
  cluster.mute('b')
  t.match((await list()).unchecked, [{ node: 'b', reason: /does not implement/ }])
  cluster.serve('b')
  await becomes('a erased, b erased')
  t.same(filesWithSecret(disk.fs), [])
  t.hasStrict(await list(), { erasures: [{ isComplete: true }] })
  t.same((await list()).unchecked, [])

  // The state that a new member receives says that its sender has finished, which must not count.
  await tiered.admin.setMember(CONTEXT, { node: 'd', role: 'PASSIVE_BACKUP' })
  const seen = new Set<string>()
  await until('d has finished', async () => seen.add(await states()).has('a erased, b erased, d erased'))
  t.notOk(seen.has('a erased, b erased'))
  t.ok(seen.size > 1)
})

t.test('the leader finishes an erase or a shred whose command has not, or reports why it cannot', async t => {
  const cluster = await form(t, { a: 'PRIMARY' })
  const { tiered, nodes, transformations, states } = cluster
  const findings = () => JSON.stringify(tiered.admin.health().findings)
  await cluster.erase('a correction')
  await virtualTime.sleep(65_000)
  t.equal(await states(), 'a kept', 'any other transformation is left to its author')

  await cluster.erase()
  await nodes.restart('a')
  cluster.serve('a')
  await virtualTime.sleep(50_000)
  t.equal(await states(), 'a kept', 'the command may still be erasing snapshots')
  await virtualTime.sleep(15_000)
  await cluster.becomes('a erased')
  t.same(filesWithSecret(nodes.node('a').disk.fs), [])

  const open = await transformations().start('forgotten')
  await cluster.shred()
  t.match((await cluster.list()).erasures, [
    { number: 3, kind: 'shred', subjects: 1, events: undefined, isComplete: false },
    { number: 2, kind: 'erase', isComplete: true },
    { number: 1, isComplete: true }
  ])
  await virtualTime.sleep(65_000)
  t.match(findings(), /changeFailing.*erased data stays on the disks.*is ACTIVE.*cancel it/)
  await transformations().cancel(open)
  await virtualTime.sleep(60_000)
  await cluster.becomes('a erased')
  t.notMatch(findings(), /changeFailing/)
  t.equal(transformations().progress.saved.compactions, 2)
})

t.test(
  'an erasure is recorded even in a context whose members have not yet agreed on a feature version',
  async t => {
    const { tiered, nodes, list } = await form(t, { a: 'PRIMARY' })
    await tiered.admin.createContext({ context: 'new', roles: [{ node: 'a', role: 'PRIMARY' }] })
    await nodes.append('new')
    const store = nodes.node('a').eventStore.get('new')
    await beginApplying(store, new Map([[0, undefined]]))
    t.equal((await list('a', 'new')).erasures.length, 1)
  }
)

t.test('a copy predates an erasure until it has the record and all rewritten files', async t => {
  const cluster = await form(t, { a: 'PRIMARY' })
  const { tiered, nodes, listings, list } = cluster
  const copies: CopyListing['copies'][number][] = [
    { kind: 'backup', directory: 'unreadable', trace: undefined }
  ]
  listings.set('a', async () => ({ copies, problems: [] }))
  const backUp = (directory: string, name = CONTEXT) => {
    const checkpoint = { transformations: cluster.transformations().progress.saved }
    const trace = erasureTraceOf(name, checkpoint, tiered.store('a').state.segments.summaries())
    copies.push({ kind: 'backup', directory, trace })
  }
  await tiered.fill(25)
  backUp('before')
  backUp('unrelated', 'customers')
  await cluster.erase()
  backUp('before the last snapshots')
  await cluster.transformations().compact()
  await cluster.becomes('a erased')
  backUp('between')

  let rewritesLeft = 0
  const { fs } = nodes.node('a').disk
  fs.injectFault((operation, path) =>
    operation === 'rename' && path.includes('rewritten.unfinished') && rewritesLeft-- <= 0
      ? new Error('not now')
      : undefined
  )
  await cluster.apply('a correction', [1, 22])
  backUp('none rewritten')
  await until('the rewrite fails', () => rewritesLeft < 0)
  rewritesLeft = 1
  await until('the second file fails', () => rewritesLeft < 0)
  backUp('one rewritten')
  fs.injectFault(undefined)
  await cluster.applied()
  backUp('after')
  t.same(
    (await list()).copies.map(({ directory, predatesFrom }) => `${directory}: ${predatesFrom}`),
    [
      'unreadable: 1',
      'before: 1',
      'before the last snapshots: 1',
      'between: 2',
      'none rewritten: 2',
      'one rewritten: 2'
    ]
  )

  listings.set('a', () => Promise.reject(new Error('the volume is gone')))
  t.same((await list()).unchecked, [{ node: 'a', reason: 'the volume is gone' }])
})

t.test('what former members have left is listed, also under another name', async t => {
  const cluster = await form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: 'PASSIVE_BACKUP' })
  const { tiered, nodes, list } = cluster
  await cluster.erase()
  await cluster.transformations().compact()
  await cluster.becomes('a erased, b erased, c erased')
  await tiered.untilEvent(await cluster.store(), 'b', 'c')
  await tiered.admin.removeMember(CONTEXT, 'b', { preserveEventStore: true })
  await until('b has preserved its store', async () => !tiered.has('b') && nodes.isSettled)
  const disk = nodes.crash('c')
  await tiered.admin.removeMember(CONTEXT, 'c')
  await cluster.apply(ERASE, [1])
  await cluster.applied()
  await cluster.transformations().compact()
  await cluster.becomes('a erased')
  const found = await list()
  t.match(found.copies, [{ kind: 'preserved', nodes: ['b'], context: CONTEXT, predatesFrom: 2 }])
  t.match(found.unchecked, [{ node: 'c', reason: 'it does not respond' }])

  const { filter } = nodes.network
  nodes.network.filter = (from, to) => from !== 'c' && to !== 'c'
  await nodes.start('c', disk)
  cluster.serve('c')
  t.equal(await cluster.states(), 'a erased, c kept', 'c has not learned of its removal')
  nodes.network.filter = filter
})

t.test('a record that a quorum-loss recovery has undone is not mistaken for a later one', async t => {
  const cluster = await form(t, { a: 'PASSIVE_BACKUP', b: 'PRIMARY' })
  const { tiered, nodes, list } = cluster
  await cluster.erase()
  await cluster.transformations().compact()
  await tiered.untilEvent(await cluster.store(), 'a')
  const { filter } = nodes.network
  nodes.network.filter = () => false
  await cluster.erase()
  await checkpointed(nodes.node('b'), tiered.group)
  const disk = nodes.crash('b')
  nodes.network.filter = filter

  const { quorumRecovery } = nodes.node('a').cluster
  const scope = { context: CONTEXT }
  await quorumRecovery.recover({
    ...(await eventually(() => quorumRecovery.preview(scope))),
    ...scope,
    by: 'me'
  })
  await nodes.append(CONTEXT)
  await cluster.erase(ERASE, 'a')
  await cluster.transformations('a').compact()
  await nodes.start('b', disk)
  cluster.serve('b')
  const { quarantine } = nodes.node('b').cluster
  await until(
    'b has quarantined its replica',
    async () => !tiered.has('b') && (await quarantine.list()).length > 0
  )
  await cluster.becomes('a erased')
  const superseded = { nodes: ['b'], predatesFrom: 2, hasOtherErasures: true }
  t.match(await list(), {
    erasures: [{ number: 2 }, { number: 1 }],
    copies: [{ ...superseded, kind: 'quarantine', context: CONTEXT }]
  })

  await quarantine.restore((await quarantine.list())[0]!.id, 'rescued')
  t.match((await list()).copies, [{ ...superseded, kind: 'restored', context: 'rescued' }])
  await tiered.admin.createContext({ context: 'rescued', roles: [{ node: 'b', role: 'PRIMARY' }] })
  await nodes.append('rescued')
  t.match((await list()).copies, [{ ...superseded, kind: 'context', context: 'rescued' }])
  t.match((await list('a', 'rescued')).copies, [{ kind: 'context', context: CONTEXT, predatesFrom: 2 }])
})
