import { existsSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { EventClient } from '../../support/event-client.js'
import { EventCalls } from './event-calls.js'
import { RaftProcesses } from './raft-processes.js'

const DEADLINE_MS = 30_000
const CALL_MS = 10_000

t.setTimeout(300_000)
t.test(
  'a node that returns with an empty directory joins as a new member and receives the missing events',
  async t => {
    const processes = await RaftProcesses.start()
    t.teardown(() => processes.remove())
    const leader = await processes.leader()
    const wiped = processes.nodes.find(node => node !== leader)!
    const before = (await wiped.status())!.self
    await wiped.kill()
    rmSync(wiped.directory, { recursive: true })
    mkdirSync(wiped.directory)
    const calls = new EventCalls(leader.grpcAddress)
    const appended = await calls.append({ values: [1, 2, 3], aggregate: 1, firstSequence: 0 }, CALL_MS)
    t.equal(appended.code, '', 'the other nodes keep accepting appends')
    calls.close()
    await wiped.start()
    await processes.serving(60_000)
    const { self, membership } = (await wiped.status())!
    t.not(self, before)
    t.ok(
      membership.removed?.includes(before),
      'its old id is removed, so that votes under that id no longer count'
    )
    t.equal(await wiped.probe.command('lastToken'), 2)
  }
)

t.test('a member that has lost only its journal keeps its events and rejoins as a new member', async t => {
  const processes = await RaftProcesses.start()
  t.teardown(() => processes.remove())
  const leader = await processes.leader()
  const member = processes.nodes.find(node => node !== leader)!
  const events = join(member.directory, 'data/default')
  const client = new EventClient(leader.grpcAddress)
  await client.append('a', 0, 3)
  client.close()
  await until(
    async () =>
      existsSync(events) && sizesIn(events).some(([name, size]) => name.endsWith('.events') && size > 0)
  )
  const oldId = (await member.status())!.self
  await member.kill()
  const before = sizesIn(events)
  rmSync(join(member.directory, 'data/_journal'), { recursive: true })
  const others = processes.nodes.filter(node => node !== member)
  for (const node of others) await node.kill()
  await member.start()
  await until(async () => /journal was lost/.test(member.output))
  t.same(sizesIn(events), before, 'the files are untouched while they may be the last copy')
  await Promise.all(others.map(node => node.start()))
  await processes.serving(60_000)
  t.ok((await member.status())!.membership.removed?.includes(oldId))
  t.equal(await member.probe.command('lastToken'), 2)
})

function sizesIn(directory: string): [string, number][] {
  return readdirSync(directory).map(name => [name, statSync(join(directory, name)).size])
}

async function until(holds: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + DEADLINE_MS
  while (!(await holds())) {
    if (performance.now() > endMs) throw new Error(`Timed out after ${DEADLINE_MS} ms`)
    await new Promise(resolve => setTimeout(resolve, 50))
  }
}
