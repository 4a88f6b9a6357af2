import t, { type Test } from 'tap'
import { PasswordHasher } from '../../src/access/index.js'
import { ClusterAccess, type Finding } from '../../src/cluster/index.js'
import { ADMIN_GROUP } from '../../src/cluster/metadata/names.js'
import { MessageType } from '../../src/consensus/core/index.js'
import { aggregateFeature, snapshotFeature } from '../../src/eventstore/index.js'
import { ServerError } from '../../src/wire/index.js'
import { event } from '../eventstore/store-fixture.js'
import { coldCopy, copyDisk } from './memory/cold-copy.js'
import type { MemoryDisk, MemoryNode } from './memory/memory-node.js'
import { checkpointed, createNodes, join, type MemoryNodes, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

/** Forms a cluster in which `a` is the only primary, and `b` is a backup of `default` and follows `_admin`. */
async function withBackup(nodes: MemoryNodes, role = 'PASSIVE_BACKUP'): Promise<void> {
  const [a] = await nodes.form('a')
  await join(await nodes.start('b'), a!, [])
  await a!.administration.setMember('default', { node: 'b', role })
  await nodes.settled()
  await until('the members have agreed on their disks and feature version', () =>
    a!.consensus.groups().every(group => {
      const { disks = {}, rules } = a!.consensus.membershipOf(group)!
      return Object.keys(disks).length === 2 && rules !== undefined
    })
  )
}

async function findingOn(node: MemoryNode, kind: Finding['kind'], context: string): Promise<Finding> {
  const find = () =>
    node.administration.health().findings.find(one => one.kind === kind && one.contexts.includes(context))
  await until(`${node.name} reports ${kind} in ${context}`, () => find() !== undefined)
  return find()!
}

async function healthy(...nodes: MemoryNode[]): Promise<void> {
  await until('the nodes are healthy', () =>
    nodes.every(node => node.administration.health().severity === 'works')
  )
}

async function acknowledged(leader: MemoryNode): Promise<void> {
  await until('the backup has acknowledged all entries', () => {
    const { peers, last } = leader.consensus.status(groupOf(leader))!
    return peers[0]?.match === last
  })
}

const eventsOn = ({ eventStore }: MemoryNode) => eventStore.knownHead('default')
const groupOf = ({ cluster }: MemoryNode) => cluster.admin.metadata.find('default')!.group
const applicationsOn = ({ cluster }: MemoryNode) =>
  cluster.admin.metadata.access.applications.map(({ name }) => name)

function register({ cluster }: MemoryNode, name: string) {
  return new ClusterAccess(cluster, new PasswordHasher()).saveApplication({
    name,
    description: '',
    grants: [],
    metaData: {}
  })
}

t.test(
  'all nodes report a fork as critical, the forked backup keeps its events, and the remedy works',
  async t => {
    const nodes = createNodes(t)
    await withBackup(nodes)
    const copy = await coldCopy(nodes, 'a')
    for (let i = 0; i < 3; i++) await nodes.append()
    await until('b has the events', () => eventsOn(nodes.node('b')) === 3)
    await checkpointed(nodes.node('b'), groupOf(nodes.node('b')))
    const forkedDisk = nodes.crash('b')
    nodes.crash('a')
    const a = await nodes.start('a', copy)
    for (let i = 0; i < 8; i++) await nodes.append()
    await checkpointed(a, groupOf(a))

    await nodes.start('b', forkedDisk)
    for (const node of [a, nodes.node('b')])
      t.match(await findingOn(node, 'historyForked', 'default'), {
        severity: 'broken',
        title: /has forked between b and a$/,
        meaning: /In default, b is at log entry \d+ \(term \d+\) and a was at \d+ \(term \d+\)/,
        remedy:
          /stop b, move its directories aside and keep them.* "myelin register-node -S \S+ -h a"\. To keep the history on b: /
      })
    const restarted = await nodes.restart('b')
    await findingOn(restarted, 'historyForked', 'default')
    t.equal(eventsOn(restarted), 3)

    nodes.crash('b')
    const empty = await nodes.start('b')
    await join(empty, a, [])
    await until('b has the events of a', () => eventsOn(empty) === 8)
    await healthy(a, empty)
  }
)

const THREE = ['a', 'b', 'c']

/** Restores `b` and `c` from cold copies and has them store 6 events. `a`, which stays down, has 12 different events in the same term. */
async function restoreMajority(nodes: MemoryNodes) {
  await nodes.form(...THREE)
  await virtualTime.sleep(3000)
  const backups = new Map<string, MemoryDisk>()
  for (const name of THREE) backups.set(name, await copyDisk(nodes.crash(name)))
  for (const name of THREE) await nodes.start(name, nodes.node(name).disk)
  for (let i = 0; i < 12; i++) await nodes.append()
  const a = nodes.node('a')
  await until('a has the events', () => eventsOn(a) === 12)
  await checkpointed(a, groupOf(a))
  for (const name of THREE) nodes.crash(name)
  for (const name of ['b', 'c']) await nodes.start(name, backups.get(name))
  for (let i = 0; i < 6; i++) await nodes.append()
  await until('b and c have the events', () => ['b', 'c'].every(name => eventsOn(nodes.node(name)) === 6))
  return backups
}

/**
 * Restarts all nodes, and lets only `a` campaign for a while. With `hidesHistory`, vote messages omit the commit term.
 */
async function returnAsCandidate(nodes: MemoryNodes, { hidesHistory = false } = {}): Promise<void> {
  const { filter } = nodes.network
  const { preVote, preVoteResponse, vote, voteResponse } = MessageType
  const votes: number[] = [preVote, preVoteResponse, vote, voteResponse]
  nodes.network.filter = (from, to, sent) => {
    if (hidesHistory && votes.includes(sent.message.type)) sent.message.voteCommitTerm = 0
    return (
      filter(from, to, sent) && (from === 'a' || sent.message.type !== preVote || sent.group === ADMIN_GROUP)
    )
  }
  for (const name of ['b', 'c']) await nodes.restart(name)
  await nodes.start('a', nodes.node('a').disk)
  await virtualTime.sleep(15_000)
  nodes.network.filter = filter
}

/** Lets `a` win an election with its forked history, which makes the replicas on `b` and `c` stop. */
async function stopMajority(nodes: MemoryNodes) {
  const backups = await restoreMajority(nodes)
  await returnAsCandidate(nodes, { hidesHistory: true })
  return backups
}

async function expectFinding(t: Test, node: MemoryNode, expected: object): Promise<void> {
  await virtualTime.sleep(5000)
  const findings = node.administration.health().findings.filter(({ severity }) => severity === 'broken')
  t.equal(findings.length, 1)
  t.match(findings[0], { kind: 'historyForked', contexts: ['default'], ...expected })
}

async function expectWorking(t: Test, nodes: MemoryNodes, events: number): Promise<void> {
  t.equal(await nodes.append(), events)
  await until('all nodes have the events', () =>
    THREE.every(name => eventsOn(nodes.node(name)) === events + 1)
  )
  await healthy(...THREE.map(name => nodes.node(name)))
}

t.test('a returning minority is not elected, even if it has compacted the diverging entries', async t => {
  const nodes = createNodes(t)
  await restoreMajority(nodes)
  await returnAsCandidate(nodes)
  await virtualTime.sleep(10_000)
  await expectFinding(t, nodes.node('b'), {
    title: /^The history of default has forked between a and [bc]$/,
    meaning: /The history on b and c has a quorum.*replicas on a have stopped,/,
    remedy:
      /To keep the history on b and c: stop a, move its directories aside and keep them, start a with empty directories/
  })
  if (t.passing()) t.equal(await nodes.append(), 6)
})

t.test('the finding for a stopped majority offers a remedy for each side', async t => {
  const expected = {
    title: /^Appends to default are blocked: the history of default has forked between b and a$/,
    meaning: /The history on b and c has a quorum of the primaries; the history on a does not/
  }
  t.test("the remedy that keeps the majority's history works", async t => {
    const nodes = createNodes(t)
    await stopMajority(nodes)
    for (const name of THREE)
      await expectFinding(t, nodes.node(name), {
        ...expected,
        remedy:
          /To keep the history on b and c: stop a, move its directories aside and keep them, restart b and c, start a with empty directories, and register it again with "myelin register-node -S \S+ -h b"\. /
      })
    nodes.crash('a')
    for (const name of ['b', 'c']) await nodes.restart(name)
    await join(await nodes.start('a'), nodes.node('b'))
    await expectWorking(t, nodes, 6)
  })

  t.test("the remedy that keeps the minority's history works", async t => {
    const nodes = createNodes(t)
    await stopMajority(nodes)
    await expectFinding(t, nodes.node('c'), {
      remedy:
        /To keep the history on a: stop all other nodes, move their directories aside and keep them, restart a, run "myelin continue-alone -S \S+", then start the other nodes with empty directories and register them/
    })
    for (const name of ['b', 'c']) nodes.crash(name)
    const a = await nodes.restart('a')
    const { node, cluster } = await a.cluster.quorumRecovery.preview({})
    await a.cluster.quorumRecovery.recover({ node, cluster, by: 'operator' })
    for (const name of ['b', 'c']) await join(await nodes.start(name), a)
    await expectWorking(t, nodes, 12)
  })
})

t.test(
  'if the conflicting history is gone, the remedy is to restart the stopped replicas, never to empty them',
  async t => {
    const expected = {
      title: /^Appends to default are blocked/,
      remedy: /^Restart b and c, and keep their data[^:]*\. Then check the status: myelin status -S \S+$/
    }
    t.test('the other member is down, then empty, then registered again', async t => {
      const nodes = createNodes(t)
      await stopMajority(nodes)
      nodes.crash('a')
      await expectFinding(t, nodes.node('b'), {
        remedy: /To keep the history on a: start a, and check the status again$/
      })
      const a = await nodes.start('a')
      await expectFinding(t, nodes.node('b'), expected)
      await join(a, nodes.node('b'))
      for (const name of THREE) await expectFinding(t, nodes.node(name), expected)
      for (const name of ['b', 'c']) await nodes.restart(name)
      await expectWorking(t, nodes, 6)
    })

    t.test('the other member is restored from before the fork', async t => {
      const nodes = createNodes(t)
      const backups = await stopMajority(nodes)
      nodes.crash('a')
      await nodes.start('a', backups.get('a'))
      await virtualTime.sleep(5000)
      t.match(await findingOn(nodes.node('b'), 'historyForked', 'default'), expected)
      for (const name of ['b', 'c']) await nodes.restart(name)
      t.equal(await nodes.append(), 6)
    })
  }
)

t.test(
  'a blocked election is reported once, and only while the other member still has its history',
  async t => {
    const nodes = createNodes(t)
    await restoreMajority(nodes)
    nodes.crash('c')
    const b = await nodes.restart('b')
    await nodes.start('a', nodes.node('a').disk)
    await virtualTime.sleep(10_000)
    await expectFinding(t, b, {
      title: /^Appends to default are blocked/,
      meaning: /Neither history is known to have a quorum/,
      remedy: /^Do not delete anything. Start c if possible/
    })
    nodes.crash('a')
    await nodes.start('a')
    await virtualTime.sleep(5000)
    t.notOk(b.administration.health().findings.some(({ kind }) => kind === 'historyForked'))
  }
)

t.test('a forked backup that has lost its journal keeps the events written after its checkpoint', async t => {
  const nodes = createNodes(t)
  await withBackup(nodes)
  const b = nodes.node('b')
  await checkpointed(b, ADMIN_GROUP, groupOf(b))
  const copy = await coldCopy(nodes, 'a')
  await b.eventStore.checkpointer.stop()
  for (let i = 0; i < 3; i++) await nodes.append()
  await until('b has the events', () => eventsOn(b) === 3)
  const { segments } = b.eventStore.get('default').state
  await segments.sync(segments.checkpointPosition())
  const forkedDisk = nodes.crash('b')
  for (const path of forkedDisk.fs.paths.filter(path => path.startsWith('/log/')))
    await forkedDisk.fs.remove(path)
  nodes.crash('a')
  await nodes.start('a', copy)
  for (let i = 0; i < 8; i++) await nodes.append()

  const returned = await nodes.start('b', forkedDisk)
  await until('b has the events of a', () => eventsOn(returned) === 8)
  const [entry] = await returned.eventStore.detached.listQuarantined()
  t.equal(entry?.reason, 'superseded')
  t.strictSame((await returned.eventStore.detachedReader.findEvents(entry!)).ranges, [{ from: 0, to: 3 }])
})

t.test('a forked active backup can be replaced even though its leader has committed nothing', async t => {
  const nodes = createNodes(t)
  await withBackup(nodes, 'ACTIVE_BACKUP')
  const copy = await coldCopy(nodes, 'a')
  for (let i = 0; i < 3; i++) await nodes.append()
  nodes.crash('a')
  const a = await nodes.start('a', copy)
  await findingOn(a, 'historyForked', 'default')
  nodes.crash('b')
  const empty = await nodes.start('b')
  await join(empty, a, [])
  await nodes.settled()
  t.equal(await nodes.append(), 0)
  await healthy(a, empty)
})

t.test(
  'an event in the files of a restarted backup counts as committed, even if its journal does not record the commit',
  async t => {
    const nodes = createNodes(t)
    await withBackup(nodes)
    const copy = await coldCopy(nodes, 'a')
    // Both histories continue with the same election, so this event is the only thing that the backup has in addition.
    const b = nodes.node('b')
    await acknowledged(nodes.node('a'))
    await b.eventStore.checkpointer.stop()
    await nodes.append()
    await until('b has the event', () => eventsOn(b) === 1)
    const { segments } = b.eventStore.get('default').state
    await segments.sync(segments.checkpointPosition())
    t.ok(b.journal.hardState(groupOf(b))!.commit < b.consensus.applied(groupOf(b)).index)
    const forkedDisk = nodes.crash('b')
    nodes.crash('a')
    await nodes.start('a', copy)
    await nodes.restart('a')

    await nodes.start('b', forkedDisk)
    // The first start truncated the event files, and the events that it rewrote were not fsynced.
    const restarted = await nodes.restart('b')
    await findingOn(restarted, 'historyForked', 'default')
    t.equal(eventsOn(restarted), 1)
  }
)

t.test('a fork of _admin is detected even after identical changes and a compaction', async t => {
  const nodes = createNodes(t)
  await withBackup(nodes)
  const copy = await coldCopy(nodes, 'a')
  const change = async (a: MemoryNode, name: string) => {
    for (let i = 0; i < 6; i++) await a.administration.updateContext('default', { step: `${i}` })
    await register(a, name)
  }
  await change(nodes.node('a'), 'lost')
  await until('b has the change', () => applicationsOn(nodes.node('b')).length === 1)
  const forkedDisk = nodes.crash('b')
  nodes.crash('a')
  const a = await nodes.start('a', copy)
  await change(a, 'later')
  await register(a, 'latest')
  await checkpointed(a, ADMIN_GROUP)
  const b = await nodes.start('b', forkedDisk)
  for (const node of [a, b]) await findingOn(node, 'historyForked', '_admin')
  t.strictSame(applicationsOn(b), ['lost'])
})

t.test(
  'a follower restored from an old copy is reported, and rejoins once its journal is removed',
  async t => {
    const nodes = createNodes(t)
    await withBackup(nodes)
    const copy = await coldCopy(nodes, 'b')
    await nodes.append()
    const a = nodes.node('a')
    await acknowledged(a)
    nodes.crash('b')
    await nodes.start('b', copy)
    t.match(await findingOn(a, 'replicaRolledBack', 'default'), {
      severity: 'broken',
      remedy: /^Stop b, move only its journal directory elsewhere/
    })
    await checkpointed(nodes.node('b'), ADMIN_GROUP)
    const { fs } = nodes.crash('b')
    for (const path of fs.paths.filter(path => path.startsWith('/log/'))) await fs.remove(path)
    const b = await nodes.start('b', copy)
    await until('b has the event', () => eventsOn(b) === 1)
    await healthy(a, b)
  }
)

t.test('a replica whose state machine diverges is reported, both in a context and in _admin', async t => {
  const nodes = createNodes(t)
  await withBackup(nodes)
  const [a, b] = [nodes.node('a'), nodes.node('b')]
  await a.eventStore
    .get('default')
    .feature(aggregateFeature)
    .append([event('order', 0)])
  await register(a, 'first')
  await until('b has compared both states', () => b.consensus.metrics.digestComparisons >= 2)
  await healthy(a, b)

  const refuse = () => new ServerError('AXONIQ-2000', 'planted')
  b.eventStore.get('default').state.stateOf(snapshotFeature).stored.put = () => {}
  await a.eventStore.get('default').feature(snapshotFeature).append(event('order', 0))
  t.match(await findingOn(a, 'stateDiffers', 'default'), {
    severity: 'broken',
    meaning: /On b, default differs from a at log entry \d+/
  })
  b.cluster.admin.metadata.apply = refuse
  await register(a, 'second')
  await findingOn(a, 'stateDiffers', '_admin')
  t.ok(b.consensus.metrics.digestMismatches >= 2)
})
