import {
  chownSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { shippedServer } from '../support/shipped-server.js'

const checkout = mkdtempSync(join(tmpdir(), 'myelin-cache-'))
t.teardown(() => rmSync(checkout, { recursive: true }))
shippedServer()
for (const path of ['package.json', 'bin', 'dist/bundle'])
  cpSync(join(repository, path), join(checkout, path), { recursive: true })
for (const path of ['node_modules', 'dist/engines']) symlinkSync(join(repository, path), join(checkout, path))
const cache = join(checkout, 'dist/bundle/compile-cache')
t.beforeEach(() => rmSync(cache, { recursive: true, force: true }))

/** Starts a server and kills it. Returns whether the last of its plugins came from the cache. */
async function startsFromCache(directory = ''): Promise<boolean> {
  const env = { NODE_COMPILE_CACHE: directory, NODE_DEBUG_NATIVE: 'COMPILE_CACHE' }
  const server = await ServerProcess.start({ checkout, env })
  // The server writes the cache before it serves a request.
  await (await fetch(`${server.url}/actuator/health`)).text()
  await server.remove()
  return /plugins\/add-ons\/dashboard\/index\.js was accepted/.test(server.output)
}

t.test('a private cache survives kill -9, and is ignored if it is damaged', async t => {
  t.notOk(await startsFromCache())
  t.equal(statSync(cache).mode & 0o777, 0o700)
  t.ok(await startsFromCache())
  for (const file of readdirSync(cache, { recursive: true, withFileTypes: true }))
    if (file.isFile()) truncateSync(join(file.parentPath, file.name), 100)
  t.notOk(await startsFromCache())
})

t.test('a server starts if it cannot create the cache', async t => {
  writeFileSync(cache, '')
  t.notOk(await startsFromCache())
})

t.test('NODE_COMPILE_CACHE moves the cache', async t => {
  await startsFromCache(join(checkout, 'moved'))
  t.same([readdirSync(cache).length, readdirSync(join(checkout, 'moved')).length], [0, 1])
})

t.test(
  "root leaves no cache in another user's package",
  { skip: process.geteuid?.() !== 0 && 'needs root' },
  async t => {
    chownSync(join(checkout, 'dist/bundle/src/main.js'), 1001, 1001)
    await startsFromCache()
    t.notOk(existsSync(cache))
  }
)
