import { join } from 'node:path'
import t from 'tap'
import { missingProgram } from '../../../support/client-checks.js'
import { ClientProgram } from '../../../support/client-program.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { runMyelin } from '../../../support/command-line.js'
import { filesWith } from '../../../support/files-with.js'
import { JAVA_OPTIONS, javaProject } from '../../../support/java-project.js'
import { becomes } from '../../../support/retry.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import { emails, filesWithKey, OTHER_MASTER, register, withSecret, wrappedKeys } from './fixtures.js'

const NODES = ['node-1', 'node-2', 'node-3']
const MAIN = 'myelin.compat.framework.CustomerMain'
const FIELDS = [
  ...['Registered:$.id:$.email', 'Registered:$.id:$.address', 'Visited:$.id:$.email'].map(
    rule => `${MAIN}$${rule}`
  ),
  ...['Customer:aggregate:$.email', 'Customer:aggregate:$.address'].map(rule => `${MAIN}$${rule}`),
  'Joined:aggregate:$.email'
]
/** The application cannot load a `Registered` without an address. */
const REPLACEMENTS = Object.fromEntries(
  ['Registered', 'Customer'].map(type => [`${MAIN}$${type}:$.address`, { city: 'Nowhere, really' }])
)
const ADA = 'ada@plaintext.example'
const BOB = 'bob@plaintext.example'
const CITY = 'Plaintextville'
const DEADLINE_MS = 60_000

const options = { skip: missingProgram('java', 'mvn') ?? false, timeout: 600_000 }

t.test('an Axon Framework application on three nodes', options, async t => {
  const classPath = await javaProject('framework')
  const root = testDirectory(t)
  const backups = join(root, 'backups')
  const cluster = new ClusterProcesses({
    'myelin.plugins': '+encryption',
    'axoniq.axonserver.controldb-backup-location': backups
  })
  t.teardown(() => cluster.remove())
  const directoryOf = (node: string) => join(root, node)
  const start = (node: string) => cluster.start(node, { directory: withSecret(directoryOf(node)) })
  const read = (node: string, id: string, path?: string) => emails(cluster.server(node).url, id, path)
  const run = async (node: string, ...args: string[]) => {
    const { exitCode, output, errors } = await cluster.run(node, ...args)
    if (exitCode !== 0) throw new Error(`${args[0]} exited with ${exitCode}: ${output}${errors}`)
    return output
  }
  await Promise.all([...NODES, 'gateway'].map(start))
  await run('node-1', 'init-cluster')
  const seed = ['-h', 'localhost', '-p', `${(await cluster.ports('node-1')).internal}`]
  for (const node of NODES.slice(1)) await run(node, 'register-node', ...seed)
  await run('gateway', 'register-node', ...seed, '--no-contexts')
  await cluster.settled('node-1')
  await run('node-1', 'add-node-to-context', '-c', 'default', '-n', 'gateway', '-r', 'MESSAGING_ONLY')
  await cluster.settled('node-1')
  await run(
    'node-1',
    'configure-plugin',
    '-p',
    'encryption',
    '-prop',
    'key=secret:master',
    `fields=${FIELDS}`,
    `replacements=${JSON.stringify(REPLACEMENTS)}`
  )
  await run('node-1', 'activate-plugin', '-p', 'encryption')

  const startApplication = () => {
    const program = new ClientProgram([
      'java',
      ...JAVA_OPTIONS,
      '-cp',
      classPath,
      MAIN,
      cluster.server('node-1').address
    ])
    t.teardown(() => program.end(0))
    const expect = (line: string) => program.printed(line, 1, DEADLINE_MS)
    const send = (command: string, result: string) => {
      program.send(command)
      return expect(result)
    }
    return { expect, send, end: () => program.end(DEADLINE_MS) }
  }
  const address = `Address[city=${CITY}]`
  const first = startApplication()
  await first.send(`register ada ${ADA} ${CITY}`, `projected ada: ${ADA} ${address}`)
  await first.send(`register bob ${BOB} ${CITY}`, `projected bob: ${BOB} ${address}`)
  for (const visit of [1, 2, 3]) await first.send('visit ada', `visit ${visit} of ada: ${ADA} ${address}`)
  await until('there is a snapshot', async () => (await read('node-1', 'ada', 'snapshots')).includes(ADA))
  await first.end()
  const [adaKey, bobKey] = wrappedKeys(directoryOf('node-1')) as [string, string]
  await run('node-2', 'backup', 'create', 'before')

  await t.test('every node serves the plaintext, but no file holds it', async t => {
    for (const node of [...NODES, 'gateway']) await becomes(node, () => read(node, 'bob'), [BOB])
    for (const text of [ADA, BOB, CITY]) t.strictSame(filesWith(root, text), [])
    for (const node of NODES) t.notMatch(cluster.server(node).output, /plaintext/i)
  })

  await t.test('a node with another master secret does not serve the context', async t => {
    // The second start moves the keys from the state store's write-ahead log into a table.
    await cluster.server('node-3').stop()
    await cluster.start('node-3', { directory: withSecret(directoryOf('node-3'), OTHER_MASTER) })
    await until('the node is named', async () =>
      /on node-3: this node's master secret is not the one/.test(await run('node-1', 'plugins'))
    )
    await becomes('it forwards reads', () => read('node-3', 'bob'), [BOB])
    await t.resolves(register(cluster.server('node-3').url, 'eve', 'eve@example.com'))
    await cluster.kill('node-3')
  })

  await t.test('the scan finds the wrapped key in journals, write-ahead logs and tables', async t => {
    const found = NODES.map(node => filesWithKey(directoryOf(node), adaKey))
    for (const files of found) t.not(files.length, 0)
    for (const kind of [/journal/, /\d\.log$/, /\.sst$/])
      t.ok(
        found.flat().some(file => kind.test(file)),
        `${kind} in ${found}`
      )
  })

  await t.test('shredding erases the key on the members that are up, and names the other', async t => {
    const { exitCode, output } = await cluster.run('gateway', 'shred', 'ada', '--timeout', '0', '--yes')
    t.equal(exitCode, 4)
    t.match(output, /^ada: shredded\n.*node-3 has not yet erased/s)
    await until('only node-3 is left', async () => {
      const { output } = await cluster.run('node-2', 'shred', 'ada', '--timeout', '2', '--yes')
      return output.match(/^\S+(?= has not yet)/gm)?.join() === 'node-3'
    })
    for (const node of ['node-1', 'node-2', 'gateway'])
      t.strictSame(filesWithKey(directoryOf(node), adaKey), [], node)
  })

  await t.test('a member that was down erases the key when it returns', async t => {
    t.not(filesWithKey(directoryOf('node-3'), adaKey).length, 0)
    await (await start('node-3')).waitFor(/compaction finished/, DEADLINE_MS)
    t.strictSame(filesWithKey(directoryOf('node-3'), adaKey), [])
    t.match(await run('node-3', 'shred', 'ada', '--yes'), /^ada: already shredded\nEvery replica has erased/)
    for (const node of NODES) t.not(filesWithKey(directoryOf(node), bobKey).length, 0, 'other keys remain')
  })

  await t.test(
    'the fields read as null or as their replacements on every node, and the application continues',
    async t => {
      for (const node of [...NODES, 'gateway']) {
        t.strictSame(new Set(await read(node, 'ada')), new Set([null]), node)
        t.strictSame(new Set(await read(node, 'ada', 'snapshots')), new Set([null]))
        t.strictSame(await read(node, 'bob'), [BOB])
      }
      const snapshots = (await read('node-1', 'ada', 'snapshots')).length
      const replaced = 'Address[city=Nowhere, really]'
      const second = startApplication()
      await second.expect(`projected ada: null ${replaced}`)
      await second.expect(`projected bob: ${BOB} ${address}`)
      for (const visit of [4, 5, 6]) await second.send('visit ada', `visit ${visit} of ada: null ${replaced}`)
      await until(
        'there is a new snapshot',
        async () => (await read('node-1', 'ada', 'snapshots')).length > snapshots
      )
      await second.end()
    }
  )

  await t.test('an earlier backup brings the data back, until the shredding is repeated', async t => {
    await run('node-2', 'backup', 'create', 'after')
    t.strictSame(filesWithKey(join(backups, 'after'), adaKey), [])
    t.not(filesWithKey(join(backups, 'before'), adaKey).length, 0)
    await Promise.all([...NODES, 'gateway'].map(node => cluster.kill(node)))
    const directory = withSecret(directoryOf('restored'))
    t.equal((await runMyelin(['backup', 'restore', join(backups, 'before')], directory)).errors, '')
    await start('restored')
    await becomes('the data is back', async () => [...new Set(await read('restored', 'ada'))], [ADA])
    t.match(await run('restored', 'shred', 'ada', '--yes'), /^ada: shredded\nEvery replica has erased/)
    t.strictSame(new Set(await read('restored', 'ada')), new Set([null]))
    t.strictSame(filesWithKey(directory, adaKey), [])
  })
})
