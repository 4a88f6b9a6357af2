import { join } from 'node:path'
import { runMyelin } from '../../support/command-line.js'
import { repository } from '../../support/repository.js'
import { becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { createContext, type Feature, myelin, withClient } from './feature.js'

const CONTEXT = 'personal'

export const encryption: Feature = {
  name: 'an active plugin, encrypted fields and a shredded key',
  since: '0.4.0',
  properties: {
    'myelin.plugins': '+encryption',
    'myelin.secrets.directory': join(repository, 'test/upgrade/content/secrets')
  },
  async write(server) {
    await createContext(server, CONTEXT)
    const plugin = `-p encryption -c ${CONTEXT}`
    await myelin(server, `configure-plugin ${plugin} -prop key=secret:master fields=Registered:$.id:$.email`)
    await myelin(server, `activate-plugin ${plugin}`)
    await register(server, 0, 'ada')
    await register(server, 1, 'alan')
    await shred(server, 'alan')
  },
  check: server => becomes('the addresses', () => emails(server), ['ada@example.com', null]),
  async resume(server) {
    await register(server, 2, 'grace')
    await shred(server, 'ada')
    await becomes('the addresses', () => emails(server), [null, null, 'grace@example.com'])
  }
}

/** Appends the event with this token, unless an earlier attempt has stored it. */
function register(server: ServerProcess, token: number, id: string): Promise<void> {
  const aggregate = { type: 'Customers', id: 'all', sequence: token }
  const append = () =>
    withClient(server, CONTEXT, async ({ events }) => {
      if ((await events.head()) === token)
        await events.append([{ type: 'Registered', aggregate, data: { id, email: `${id}@example.com` } }])
    })
  return becomes(`${id} is registered`, append, undefined)
}

/** Only the executable finds the commands of plugins. */
function shred(server: ServerProcess, subject: string): Promise<void> {
  return myelin(server, `shred -c ${CONTEXT} ${subject} --yes`, runMyelin)
}

function emails(server: ServerProcess): Promise<unknown[]> {
  return withClient(server, CONTEXT, async ({ events }) => {
    const found: unknown[] = []
    for await (const { data } of events.aggregate('all')) found.push((data as { email: unknown }).email)
    return found
  })
}
