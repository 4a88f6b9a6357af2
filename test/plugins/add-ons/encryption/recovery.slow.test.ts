import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { becomes } from '../../../support/retry.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import { emails, filesWithKey, register, withSecret, wrappedKeys } from './fixtures.js'

/** Starts a single node on which `ada` has been shredded, and `bob` has not. */
async function setUp(t: Test) {
  const directory = withSecret(testDirectory(t))
  const cluster = new ClusterProcesses({
    'myelin.plugins': '+encryption',
    'axoniq.axonserver.controldb-path': 'state',
    'myelin.journal.directory': 'journal',
    // Only shredding causes a checkpoint.
    'myelin.checkpoint.interval': '1h'
  })
  t.teardown(() => cluster.remove())
  const start = (properties = {}) => cluster.start('node', { directory, properties, standalone: true })
  const { url } = await start()
  const run = async (...args: string[]) => {
    const { output, errors } = await cluster.run('node', ...args)
    return output + errors
  }
  const activate = async (...args: string[]) => {
    const properties = ['key=secret:master', 'fields=Joined:aggregate:$.email']
    await cluster.succeed('node', 'configure-plugin', '-p', 'encryption', '-prop', ...properties, ...args)
    await cluster.succeed('node', 'activate-plugin', '-p', 'encryption')
  }
  await activate()
  for (const id of ['ada', 'bob']) await register(url, id, `${id}@example.com`)
  const [, bobKey] = wrappedKeys(directory)
  await run('shred', 'ada', '--yes')
  const restartWithout = async (names: string[], properties = {}) => {
    await cluster.kill('node')
    for (const name of names) rmSync(join(directory, name), { recursive: true })
    await start(properties)
  }
  const read = async (id: string) => (await emails(url, id))[0]
  return { directory, url, run, activate, restartWithout, read, bobKey: bobKey! }
}

// Each test has its own node, and spends most of its time waiting for it.
t.jobs = 2

t.test('a lost journal takes the keys with it that are newer than the last checkpoint', async t => {
  const { url, activate, restartWithout, read } = await setUp(t)
  await register(url, 'eve', 'eve@example.com')
  await restartWithout(['journal'])
  await becomes('an older key is retained', () => read('bob'), 'bob@example.com')
  t.equal(await read('ada'), null)
  await t.rejects(read('eve'), /AXONIQ-6100/)
  await activate('ignore-lost-keys=true', '--force')
  t.equal(await read('eve'), null)
  t.equal(await read('bob'), 'bob@example.com')
})

t.test('a lost state store takes all keys and the activation with it', async t => {
  const { url, activate, restartWithout, read } = await setUp(t)
  await restartWithout(['journal', 'state'], { 'myelin.event.take-over-unknown': 'true' })
  await becomes('the ciphertext is served', () => read('bob'), /^enc1:/)
  await activate()
  await register(url, 'eve', 'eve@example.com')
  t.equal(await read('eve'), 'eve@example.com')
  for (const id of ['ada', 'bob']) await t.rejects(read(id), /AXONIQ-6100/)
})

t.test('a preserved store has the keys, the tombstones and the activation', async t => {
  const { directory, run, read, bobKey } = await setUp(t)
  await run('delete-context', '-c', 'default', '--preserve-event-store', '--yes')
  const isPreserved = () => filesWithKey(directory, bobKey).some(file => file.includes('/preserved/'))
  await becomes('the store is preserved', isPreserved, true)
  await until(
    'the context is created',
    async () => !(await run('register-context', '-c', 'default', '-n', 'node')).includes('Error')
  )
  await becomes('the context is served', () => read('bob'), 'bob@example.com')
  t.equal(await read('ada'), null)
  t.match(await run('shred', 'bob', '--yes'), /^bob: shredded\nEvery replica has erased/)
  t.strictSame(filesWithKey(directory, bobKey), [])
})
