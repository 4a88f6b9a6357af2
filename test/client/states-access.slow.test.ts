import assert from 'node:assert/strict'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { type ConnectOptions, connect } from '../../src/client/entry.js'
import { runMyelin } from '../support/command-line.js'
import { filesWith } from '../support/files-with.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'

/** A route that makes a decision with its caller's rights. It reveals its state, as the source of a plugin does. */
const PLUGIN = `
import { defineEvent, defineState, Rejection } from 'myelin/client'
import { Clients, contribute, definePlugin, HttpRoutes } from 'myelin/plugin'

const Added = defineEvent('Added', { schema: { '~standard': { validate: value => ({ value }) } }, tags: ({ id }) => ({ id }) })
const count = defineState('count', { tag: 'id', initial: 0, snapshot: { version: 1, every: 1 } }).on(Added, n => n + 1)
const decide = ({ n }) => {
  if (n !== 0) throw new Rejection('TAKEN', n)
  return [Added({ id: 'seat' })]
}
const route = clients => ({
  method: 'GET',
  path: '/take',
  operation: 'APPEND_EVENT',
  handle: request => clients.for(request).events.decide({ n: count('seat') }, decide).then(() => ({ json: count('seat') }))
})
const services = [contribute(HttpRoutes, Clients, clients => ({ routes: [route(clients)] }))]
export default definePlugin({ name: 'seats', version: '1.0.0', kernel: '*', services })
`
const ROLES = {
  owner: 'USE_CONTEXT@default,USE_CONTEXT@other',
  reader: 'READ@default',
  tenant: 'USE_CONTEXT@other'
}
const STATE = { criteria: [{ tags: { id: 'a' } }], initial: '', snapshot: { key: 'key', every: 1 } }
const tokenOf = (application: string) => `the-token-of-the-${application}`

t.test('snapshots under access control', async t => {
  const directory = testDirectory(t)
  await writeFile(join(directory, 'seats.mjs'), PLUGIN)
  const properties = {
    'axoniq.axonserver.standalone-dcb': 'true',
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'myelin.plugins': '+./seats.mjs'
  }
  let server = await ServerProcess.start({ directory, properties })
  t.teardown(() => server.stop())
  const run = async (command: string, target = ['-S', server.url]) => {
    const { exitCode, errors } = await runMyelin([...command.split(' '), ...target], directory)
    assert.equal(exitCode, 0, errors)
  }
  await run('register-context -c other -g default --dcb')
  for (const [name, roles] of Object.entries(ROLES))
    await run(`register-application -a ${name} -r ${roles} -T ${tokenOf(name)}`)
  const open = (application: string, options?: ConnectOptions) =>
    connect({ servers: [server.address], token: tokenOf(application), ...options })
  const add = async (context: string) => {
    const client = await open('owner', { context })
    await client.events.append([{ type: 'Added', tags: { id: 'a' } }]).finally(() => client.close())
  }
  /** Folds each event into `mark`, so the result tells who has read it. Closing waits for the snapshot. */
  const load = async (application: string, mark: string, options?: ConnectOptions, state = STATE) => {
    const client = await open(application, options)
    const states = { text: { ...state, evolve: (text: string) => text + mark } }
    return (await client.events.load(states).finally(() => client.close())).text
  }

  await t.test('no caller or context gets those of another', async t => {
    for (const context of ['default', 'other']) await add(context)
    for (const mark of ['first', 'second'])
      for (const [name, context] of [
        ['reader', 'default'],
        ['owner', 'default'],
        ['owner', 'other'],
        ['tenant', 'other']
      ] as const)
        t.equal(await load(name, `${name}@${context} ${mark}`, { context }), `${name}@${context} first`)
    await t.rejects(load('tenant', ''), { code: 'AXONIQ-1001' })
  })

  await t.test('a caller cannot forge one for a plugin that acts on its behalf', async t => {
    const headers = { 'AxonIQ-Access-Token': tokenOf('owner') }
    const take = async () => (await fetch(`${server.url}/take`, { headers })).json()
    await load('owner', 'forged', { name: 'REST' }, (await take()) as typeof STATE)
    t.has(await take(), { code: 'TAKEN', data: 1 })
  })

  await t.test('a backup has none, and none survives a restore', async t => {
    await run('backup create backup')
    t.strictSame(filesWith(directory, 'owner@default first'), [])
    await add('default')
    t.equal(await load('owner', ', lost'), 'owner@default first, lost')
    await server.stop()
    await rm(join(directory, 'data'), { recursive: true })
    await run('backup restore backup', [])
    server = await ServerProcess.start({ directory, properties })
    await add('default')
    t.equal(await load('owner', 'x'), 'xx')
  })
})
