import { join } from 'node:path'
import { runMyelin } from '../../support/command-line.js'
import { repository } from '../../support/repository.js'
import { becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { erasureRecords } from './erasures.js'
import { createContext, type Feature, myelin, withClient } from './feature.js'

const CONTEXT = 'personal'
const ROTATED = 'rotated'
const PROPERTIES = {
  'myelin.plugins': '+encryption',
  'myelin.secrets.directory': join(repository, 'test/upgrade/content/secrets')
}

export const encryption: Feature = {
  name: 'an active plugin, encrypted fields and a shredded key',
  since: '0.4.0',
  properties: PROPERTIES,
  async write(server) {
    await createEncrypted(server, CONTEXT)
    await register(server, CONTEXT, 0, 'ada')
    await register(server, CONTEXT, 1, 'alan')
    await shred(server, CONTEXT, 'alan')
  },
  check: server => becomes('the addresses', () => emails(server, CONTEXT), ['ada@example.com', null]),
  async resume(server) {
    await register(server, CONTEXT, 2, 'grace')
    await shred(server, CONTEXT, 'ada')
    await becomes('the addresses', () => emails(server, CONTEXT), [null, null, 'grace@example.com'])
  }
}

export const rotatedSecret: Feature = {
  name: 'a rotated master secret, and a subject that was shredded in advance',
  since: '0.5.0',
  properties: PROPERTIES,
  async write(server) {
    await createEncrypted(server, ROTATED)
    await register(server, ROTATED, 0, 'ada')
    await myelin(server, `shred -c ${ROTATED} alan --in-advance --yes`, runMyelin)
    await rotate(server, 'master', 'master-2')
  },
  async check(server) {
    await becomes('the address', () => emails(server, ROTATED), ['ada@example.com'])
    await becomes('the records', () => erasureRecords(server, ROTATED), ['2: rotation of 1', '1: shred of 1'])
  },
  async resume(server) {
    const event = { type: 'Registered', data: { id: 'alan', email: 'alan@example.com' } }
    const append = () =>
      withClient(server, ROTATED, ({ events }) => events.append([event])).catch(error => error.code)
    await becomes('the shredded subject is rejected', append, 'AXONIQ-3004')
    await register(server, ROTATED, 1, 'grace')
    await rotate(server, 'master-2', 'master')
    await becomes('the addresses', () => emails(server, ROTATED), ['ada@example.com', 'grace@example.com'])
  }
}

async function createEncrypted(server: ServerProcess, context: string): Promise<void> {
  await createContext(server, context)
  const plugin = `-p encryption -c ${context}`
  await myelin(server, `configure-plugin ${plugin} -prop key=secret:master fields=Registered:$.id:$.email`)
  await myelin(server, `activate-plugin ${plugin}`)
}

/** Also removes the former secret, so that only rewrapped keys can be read. */
async function rotate(server: ServerProcess, from: string, to: string): Promise<void> {
  const configure = `configure-plugin -p encryption -c ${ROTATED} -prop`
  await myelin(server, `${configure} key=secret:${to} former-keys=secret:${from}`)
  await myelin(server, `rotate-secret -c ${ROTATED}`, runMyelin)
  await myelin(server, `${configure} former-keys=`)
}

/** Appends the event with this token, unless an earlier attempt has stored it. */
function register(server: ServerProcess, context: string, token: number, id: string): Promise<void> {
  const aggregate = { type: 'Customers', id: 'all', sequence: token }
  const append = () =>
    withClient(server, context, async ({ events }) => {
      if ((await events.head()) === token)
        await events.append([{ type: 'Registered', aggregate, data: { id, email: `${id}@example.com` } }])
    })
  return becomes(`${id} is registered`, append, undefined)
}

/** Only the executable finds the commands of plugins. */
function shred(server: ServerProcess, context: string, subject: string): Promise<void> {
  return myelin(server, `shred -c ${context} ${subject} --yes`, runMyelin)
}

function emails(server: ServerProcess, context: string): Promise<unknown[]> {
  return withClient(server, context, async ({ events }) => {
    const found: unknown[] = []
    for await (const { data } of events.aggregate('all')) found.push((data as { email: unknown }).email)
    return found
  })
}
