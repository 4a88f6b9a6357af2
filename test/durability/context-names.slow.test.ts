import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { EventClient } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { type RunningNode, startEmbedded } from './embedded-node.js'

t.setTimeout(300_000)

const cases = {
  'events in the working directory': {
    properties: { 'axoniq.axonserver.event.storage': '.' },
    names: ['config', 'data', 'plugins', 'security', 'Data', 'con', 'constructor', 'Default'],
    state: 'data/state'
  },
  'everything in one directory': {
    properties: { 'axoniq.axonserver.replication.log-storage-folder': './data' },
    names: ['state', 'identity', 'lock', 'reserve', 'spare-0', 'State'],
    state: 'data/state'
  },
  'events inside the state store directory': {
    properties: { 'axoniq.axonserver.event.storage': './data/state' },
    names: ['db', 'DB', 'probe-rocksdb'],
    state: 'data/state'
  }
}

for (const [title, { properties, names, state }] of Object.entries(cases)) {
  t.test(`context names never collide with the server's own files: ${title}`, async t => {
    const directory = testDirectory(t)
    const first = await startEmbedded(t, directory, properties)
    await append(first, 'default', 0, 3)
    for (const name of names) {
      await request(first, 'POST', '', { context: name })
      await append(first, name, 0, 2)
    }
    const events = properties['axoniq.axonserver.event.storage' as keyof typeof properties] ?? './data'
    t.ok(
      readdirSync(join(directory, events, 'default')).length > 0,
      'a context whose name does not collide uses that name for its directory'
    )
    await first.stop()
    const server = await ServerProcess.start({ directory, properties })
    t.teardown(() => server.stop('SIGKILL'))
    for (const name of names) {
      await append(server, name, 2, 3)
      t.equal(await lastToken(server, name), 2, name)
    }
    for (const name of names) await request(server, 'DELETE', `/${name}`)
    await append(server, 'default', 3, 4)
    await server.stop('SIGKILL')
    t.ok(existsSync(join(directory, state, 'store.json')))
    t.equal(await lastToken(await startEmbedded(t, directory, properties), 'default'), 3)
  })
}

async function request(server: RunningNode, method: string, path: string, body?: unknown): Promise<void> {
  const headers = { 'Content-Type': 'application/json' }
  const content = body === undefined ? {} : { headers, body: JSON.stringify(body) }
  const response = await fetch(`${server.url}/v1/context${path}`, { method, ...content })
  if (response.status !== 202) throw new Error(await response.text())
}

async function append(server: RunningNode, context: string, from: number, to: number): Promise<void> {
  const client = new EventClient(server.address, context)
  for (let i = from; i < to; i++) await client.append('a', i, 1)
  client.close()
}

async function lastToken(server: RunningNode, context: string): Promise<number> {
  const client = new EventClient(server.address, context)
  try {
    return await client.lastToken()
  } finally {
    client.close()
  }
}
