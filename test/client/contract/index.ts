import type { Test } from 'tap'
import type { Client, ClientOptions } from '../../../src/client/index.js'
import { testCalls } from './calls.js'
import { testCommands } from './commands.js'
import { testEvents } from './events.js'
import type { OpenClient } from './open-client.js'
import { testQueries } from './queries.js'
import { testSubscriptions } from './subscriptions.js'

/** Creates a client of a classic or a DCB context. All clients of one kind must use the same context, which need not be empty. */
export type ClientFactory = (kind: 'classic' | 'dcb', options: ClientOptions) => Client | Promise<Client>

/** Tests what every client must do, whatever its channel. The suite closes the clients that it creates. */
export async function testClientContract(t: Test, create: ClientFactory): Promise<void> {
  const open: OpenClient = async (t, kind = 'classic', options = {}) => {
    const client = await create(kind, { onError: error => t.fail(`unexpected retry: ${error}`), ...options })
    t.teardown(() => client.close())
    return client
  }
  await t.test('events', t => testEvents(t, open))
  await t.test('persistent streams', t => testSubscriptions(t, open))
  await t.test('commands', t => testCommands(t, open))
  await t.test('queries', t => testQueries(t, open))
  await t.test('other rpcs, and closing', t => testCalls(t, open))
}
