import { randomUUID } from 'node:crypto'
import type { Test } from 'tap'
import type { Client } from '../../../../src/client/index.js'
import type { TestServerOptions } from '../../../../src/testing.js'
import { collect } from '../../../client/support/helpers.js'
import { filesWith } from '../../../support/files-with.js'
import { testServer } from '../../../support/test-server.js'
import { MASTER, OTHER_MASTER } from './fixtures.js'

export const EMAIL = 'ada@plaintext.example'
export const MARKER = 'myelin.encryption'
export const FIELDS = [
  'Joined:$.id:$.email',
  'Member:aggregate:$.email',
  'Met:$.people[*].id:$.people[*].name'
]
const secrets = { master: MASTER, other: OTHER_MASTER, short: 'hunter2' }

/** Starts a node in this process, with the plugin active in `default`. */
export async function start(t: Test, options: TestServerOptions = {}, fields = FIELDS) {
  const server = await testServer(t, { plugins: ['encryption'], secrets, ...options })
  await server.activate('encryption', { key: 'secret:master', fields })
  const configure = (property: string) =>
    server.run('configure-plugin', '-p', 'encryption', '-prop', property)
  const pause = () => server.run('pause-plugin', '-p', 'encryption', '--force')
  const get = async (path: string) => (await fetch(server.url + path)).text()
  const shred = (...args: string[]) => server.run('shred', '--yes', ...args)
  const read = (count: number) => collect(server.client.events.stream(), count)
  return { ...server, ...server.client, configure, pause, get, shred, read }
}

export const joined = (id: string, email: unknown = EMAIL) => ({ type: 'Joined', data: { id, email } })
export const json = (data: unknown) => Buffer.from(JSON.stringify(data))

/** Returns the first batch of a new persistent stream. */
export async function subscribed({ events }: Client, options: { filter?: string } = {}) {
  const stop = new AbortController()
  const received: unknown[] = []
  const handle = (batch: readonly { data: unknown }[]) => {
    received.push(...batch.map(({ data }) => data))
    stop.abort()
  }
  await events.subscribe(randomUUID(), handle, { ...options, signal: stop.signal })
  return received
}

/** Checks that every path returns the email, that no file has it, and that every path returns null after shredding. */
export async function checkPaths(
  t: Test,
  server: Awaited<ReturnType<typeof start>>,
  paths: Record<string, () => Promise<unknown>>
) {
  const check = async (expected: string) => {
    for (const [name, read] of Object.entries(paths)) {
      const result = await read()
      const text = (typeof result === 'string' ? result : JSON.stringify(result)).replaceAll('\\', '')
      const emails = new Set(Array.from(text.matchAll(/"email":([^,}]*)/g), match => match[1]))
      t.strictSame([...emails], [expected], `${name} returns ${expected}`)
      t.notMatch(text, MARKER)
    }
  }
  await check(`"${EMAIL}"`)
  t.strictSame(filesWith(server.directory, EMAIL), [])
  t.not(filesWith(server.directory, '"email":"enc1:').length, 0)
  t.match(await server.shred('7'), /^7: shredded\nEvery replica has erased/)
  await check('null')
  t.notMatch(JSON.stringify(server.log), EMAIL)
}
