import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { EventClient } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'
import { type RunningNode, startEmbedded } from './embedded-node.js'

t.setTimeout(300_000)

const AFFECTED = 'other'
const NEIGHBOUR = 'default'
const TRANSACTIONS = 15
const EVENTS = TRANSACTIONS * 10
const PAGE_BYTES = 4096
const SIZES = {
  'axoniq.axonserver.event.segment-size': '64KB',
  'myelin.journal.segment-size': '64KB'
}
const NEVER = '1h'
const JOURNAL = 'data/_journal'

type Corruption = (file: string, position: number) => void

const corruptions: Readonly<Record<string, Corruption>> = {
  'one flipped bit': (file, position) =>
    edit(file, bytes => {
      bytes[position]! ^= 0x10
    }),
  'a zeroed page': (file, position) =>
    edit(file, bytes => void bytes.fill(0, position, Math.min(bytes.length, position + PAGE_BYTES)))
}

// Each test corrupts a copy of one of these nodes.
const killed = await makeNode(t, { checkpointInterval: NEVER, end: 'SIGKILL' })
const stopped = await makeNode(t, { checkpointInterval: NEVER, end: 'SIGTERM' })
const killedAfterCheckpoints = await makeNode(t, { checkpointInterval: '50ms', end: 'SIGKILL' })

t.test('corruption in the middle of the journal stops only the context whose entry was lost', async t => {
  for (const [name, corrupt] of Object.entries(corruptions)) {
    await t.test(name, async t => {
      const node = copyNode(t, killed)
      const { file, position } = locateEvent(node, JOURNAL, '.journal', `${AFFECTED}-4/5`)
      corrupt(file, position)
      const server = await restart(t, node)
      await assertRejectsCalls(t, server, AFFECTED, /journal of replication group \d+ is corrupt/)
      await assertServesAll(t, server, NEIGHBOUR)
      await assertHealthWarning(t, server, 'localEventStore', `${AFFECTED}.damage`)
    })
  }
})

t.test(
  'a torn journal tail is truncated, and its acknowledged events are recovered from the event files',
  async t => {
    const node = copyNode(t, killed)
    const { file, position } = locateEvent(node, JOURNAL, '.journal', `${AFFECTED}-14/5`)
    edit(file, bytes => void bytes.fill(0, position))
    const server = await restartProcess(t, node)
    t.match(
      server.output,
      /recovered events that were missing from the journal.* context=other transactions=1 events=10/
    )
    await assertServesAll(t, server, NEIGHBOUR)
    await assertServesAll(t, server, AFFECTED)
    await server.stop('SIGKILL')
    const client = new EventClient((await restart(t, node)).address, AFFECTED)
    t.equal(await client.lastToken(), EVENTS, 'recovered events and later appends survive another restart')
    client.close()
  }
)

t.test('corruption in a sealed segment fails only the reads that reach it', async t => {
  for (const [name, corrupt] of Object.entries(corruptions)) {
    await t.test(name, async t => {
      const node = copyNode(t, stopped)
      const { file, position } = locateEvent(node, `data/${AFFECTED}`, '.events', `${AFFECTED}-4/5`)
      corrupt(file, position)
      const server = await restart(t, node)
      await assertServesAll(t, server, NEIGHBOUR)
      const client = new EventClient(server.address, AFFECTED)
      t.equal(await client.lastToken(), EVENTS - 1)
      await t.rejects(client.read(EVENTS), /\[AXONIQ-9000\] Event segment .* is corrupt at byte \d+/)
      await client.append(`${AFFECTED}-new`, 0, 1)
      client.close()
      await assertHealthWarning(t, server, 'localEventStore', `${AFFECTED}.damage`)
    })
  }
})

t.test('corruption in the active segment before the checkpoint stops its context', async t => {
  for (const [name, corrupt] of Object.entries(corruptions)) {
    await t.test(name, async t => {
      const node = copyNode(t, stopped)
      const { file, position } = locateEvent(node, `data/${AFFECTED}`, '.events', `${AFFECTED}-13/5`)
      corrupt(file, position)
      const server = await restart(t, node)
      await assertRejectsCalls(t, server, AFFECTED, /Event segment .* is corrupt at byte \d+/)
      await assertServesAll(t, server, NEIGHBOUR)
      await assertHealthWarning(t, server, 'localEventStore', `${AFFECTED}.damage`)
    })
  }
})

t.test('a corrupt write-ahead log in the state store never causes responses with missing events', async t => {
  const [logName] = stateFiles(killedAfterCheckpoints, '.log')
  const size = statSync(join(killedAfterCheckpoints, 'data/state/db', logName!)).size
  for (const fraction of [0.01, 0.5, 0.98]) {
    for (const [name, corrupt] of Object.entries(corruptions)) {
      await t.test(`${name} at ${fraction * 100}% of the log`, t =>
        assertCompleteOrRejected(t, killedAfterCheckpoints, node =>
          corrupt(join(node, 'data/state/db', logName!), Math.floor(size * fraction))
        )
      )
    }
  }
  await t.test('the log is truncated', t =>
    assertCompleteOrRejected(t, killedAfterCheckpoints, node => {
      const file = join(node, 'data/state/db', logName!)
      writeFileSync(file, readFileSync(file).subarray(0, size - 20))
    })
  )
  await t.test('the log is missing', t =>
    assertCompleteOrRejected(t, killedAfterCheckpoints, node => rmSync(join(node, 'data/state/db', logName!)))
  )
  await t.test('the whole state store is missing', t =>
    assertCompleteOrRejected(t, killedAfterCheckpoints, node =>
      rmSync(join(node, 'data/state'), { recursive: true })
    )
  )
})

t.test('a corrupt table file in the state store never causes responses with missing events', async t => {
  const original = copyNode(t, killedAfterCheckpoints)
  await (await restart(t, original)).stop()
  const [table] = stateFiles(original, '.sst', '.ldb')
  if (table === undefined) return t.fail('the restart did not flush the log to a table file')
  const size = statSync(join(original, 'data/state/db', table)).size
  for (const fraction of [0.05, 0.5, 0.95]) {
    const corrupt = (node: string) =>
      corruptions['one flipped bit']!(join(node, 'data/state/db', table), Math.floor(size * fraction))
    // The storage engine may abort the process.
    await t.test(`one flipped bit at ${fraction * 100}%`, t =>
      assertCompleteOrRejected(t, original, corrupt, restartProcess)
    )
  }
})

t.test('losing the journal after a crash loses no event that had reached the event files', async t => {
  const node = copyNode(t, killedAfterCheckpoints)
  rmSync(join(node, JOURNAL), { recursive: true })
  const server = await restart(t, node)
  t.match(server.output, /the journal is missing, so a new one was created/)
  await assertServesAll(t, server, NEIGHBOUR)
  await assertServesAll(t, server, AFFECTED)
})

t.test(
  'if both the state store and the journal are lost, the context rejects calls and keeps its event files',
  async t => {
    const node = copyNode(t, stopped)
    const before = sizes(join(node, 'data', NEIGHBOUR))
    rmSync(join(node, 'data/state'), { recursive: true })
    rmSync(join(node, JOURNAL), { recursive: true })
    const server = await restart(t, node)
    await assertRejectsCalls(
      t,
      server,
      NEIGHBOUR,
      /holds events that are unknown to both the state store and the journal/
    )
    await assertHealthWarning(t, server, 'localEventStore', `${NEIGHBOUR}.damage`)
    t.same(sizes(join(node, 'data', NEIGHBOUR)), before)
  }
)

/** Creates a node with two contexts whose events differ only in their aggregate ids, `<context>-<transaction>`. Returns its directory. */
async function makeNode(
  t: Test,
  options: { readonly checkpointInterval: string; readonly end: NodeJS.Signals }
): Promise<string> {
  const server = await ServerProcess.start({ properties: properties(options.checkpointInterval) })
  t.teardown(() => server.remove())
  const created = await fetch(`${server.url}/v1/context`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ context: AFFECTED })
  })
  if (created.status !== 202) throw new Error(await created.text())
  const clients = [AFFECTED, NEIGHBOUR].map(context => ({
    context,
    client: new EventClient(server.address, context)
  }))
  // The context that will be corrupted writes last, so that a torn journal tail affects only its entries.
  for (let i = 0; i < TRANSACTIONS; i++) {
    for (const { context, client } of clients.reverse()) {
      await client.append(`${context}-${i}`, 0, 10, 1000)
    }
    clients.reverse()
    if (options.checkpointInterval !== NEVER) await new Promise(resolve => setTimeout(resolve, 60))
  }
  for (const { client } of clients) client.close()
  await server.stop(options.end)
  return server.directory
}

function properties(checkpointInterval: string): Record<string, string> {
  return { ...SIZES, 'myelin.checkpoint.interval': checkpointInterval }
}

function copyNode(t: Test, original: string): string {
  const node = mkdtempSync(join(tmpdir(), 'myelin-copy-'))
  t.teardown(() => rmSync(node, { recursive: true, force: true, maxRetries: 3 }))
  cpSync(original, node, { recursive: true })
  return node
}

function restart(t: Test, directory: string) {
  return startEmbedded(t, directory, properties(NEVER))
}

async function restartProcess(t: Test, directory: string): Promise<ServerProcess> {
  const server = await ServerProcess.start({ directory, properties: properties(NEVER) })
  t.teardown(() => server.stop('SIGKILL'))
  return server
}

/**
 * Checks that each context either serves all acknowledged events or rejects calls with a clear error. The node may also refuse to start.
 */
async function assertCompleteOrRejected(
  t: Test,
  original: string,
  corrupt: (node: string) => void,
  start: (t: Test, directory: string) => Promise<RunningNode> = restart
): Promise<void> {
  const node = copyNode(t, original)
  corrupt(node)
  const events = [AFFECTED, NEIGHBOUR].map(context => sizes(join(node, 'data', context)))
  const server = await start(t, node).catch((error: Error) => error.message)
  if (typeof server === 'string') {
    // The storage engine may abort the process on a corrupt table file. That is acceptable, because no client gets wrong data.
    if (server.startsWith('the server exited with -1'))
      t.comment(`the storage engine aborted the process:\n${server.slice(-300)}`)
    else {
      t.match(server, /^the server exited with 1:|^\[KERNEL_START_FAILED\]/, 'the node does not start')
      t.match(server, /damaged|[Cc]orrupt/)
      t.match(server, /[Rr]estore .* from a backup/, 'the message says what to do')
    }
    t.same(
      [AFFECTED, NEIGHBOUR].map(context => sizes(join(node, 'data', context))),
      events,
      'the event files are unchanged'
    )
    return
  }
  for (const context of [AFFECTED, NEIGHBOUR]) {
    const client: EventClient = new EventClient(server.address, context)
    try {
      t.equal(await client.lastToken(), EVENTS - 1, `${context} has all its events`)
      t.equal((await client.read(EVENTS)).length, EVENTS)
    } catch (error) {
      const { details } = error as { details?: string }
      t.match(
        details,
        /\[AXONIQ-9000\] .*(damaged|corrupt).*[Rr]estore/,
        `${context} rejects calls: ${details}`
      )
      await assertHealthWarning(t, server, 'localEventStore', `${context}.damage`)
    } finally {
      client.close()
    }
  }
}

async function assertServesAll(t: Test, server: RunningNode, context: string): Promise<void> {
  const client = new EventClient(server.address, context)
  t.equal(await client.lastToken(), EVENTS - 1)
  const events = await client.read(EVENTS)
  t.equal(
    events.findIndex(
      ({ token, aggregate }, i) => token !== i || aggregate !== `${context}-${Math.floor(i / 10)}`
    ),
    -1,
    `${context} has all its events in order`
  )
  await client.append(`${context}-new`, 0, 1)
  client.close()
}

async function assertRejectsCalls(
  t: Test,
  server: RunningNode,
  context: string,
  expected: RegExp
): Promise<void> {
  const client = new EventClient(server.address, context)
  for (const call of [() => client.lastToken(), () => client.read(1), () => client.append('new', 0, 1)]) {
    const error = await call().then(
      () => undefined,
      (error: unknown) => error as { details: string; metadata: { get(name: string): unknown[] } }
    )
    t.match(error?.details, expected)
    t.same(error?.metadata.get('axoniq-errorcode'), ['AXONIQ-9000'])
  }
  client.close()
}

async function assertHealthWarning(
  t: Test,
  server: RunningNode,
  component: string,
  detail: string
): Promise<void> {
  const response = await fetch(`${server.url}/actuator/health`)
  const health = (await response.json()) as {
    status: string
    components: Record<string, { status: string; details: Record<string, string> }>
  }
  // If `_admin` is corrupt too, there may be no working context left.
  const isAdminCorrupt = health.components.raft?.details['_admin.damage'] !== undefined
  t.match(health.status, isAdminCorrupt ? /^(WARN|DOWN)$/ : /^WARN$/, JSON.stringify(health.components.raft))
  t.equal(health.components[component]?.status, 'WARN')
  t.ok(health.components[component]?.details[detail], detail)
}

/** Finds the file and byte offset of an event by its message id. */
function locateEvent(
  node: string,
  directory: string,
  suffix: string,
  messageId: string
): { file: string; position: number } {
  for (const name of readdirSync(join(node, directory)).sort()) {
    if (!name.endsWith(suffix)) continue
    const file = join(node, directory, name)
    const position = readFileSync(file).indexOf(messageId)
    if (position >= 0) return { file, position }
  }
  throw new Error(`${messageId} was not found in any ${suffix} file in ${directory}`)
}

function stateFiles(node: string, ...suffixes: string[]): string[] {
  const directory = join(node, 'data/state/db')
  return readdirSync(directory)
    .filter(name => /^\d/.test(name) && suffixes.some(suffix => name.endsWith(suffix)))
    .filter(name => statSync(join(directory, name)).size > 0)
}

function sizes(directory: string): Record<string, number> {
  return Object.fromEntries(readdirSync(directory).map(name => [name, statSync(join(directory, name)).size]))
}

function edit(file: string, change: (bytes: Buffer) => void): void {
  const bytes = readFileSync(file)
  change(bytes)
  writeFileSync(file, bytes)
}
