import t from 'tap'
import { rpcs } from '../../../../src/client/entry.js'
import { runInProcess } from '../../../support/command-line.js'
import { filesWith } from '../../../support/files-with.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import { Context, classicEvent, RunningCommand, startServer } from './fixture.js'

const directory = testDirectory(t, { secrets: { master: 'the master secret of this test file' } })
const server = await startServer(t, { directory, properties: { 'myelin.plugins': '+encryption' } })
const run = (command: string) => runInProcess([...command.split(' '), '-S', server.url])

async function expire(context: Context, name: string): Promise<void> {
  const head = await context.head()
  const update = `update-context -c ${name} -prop event.retention-deletes-last-copy=true event.retention-time`
  await run(`${update}=1ms`)
  await until(
    'the events are deleted',
    async () => (await context.call(rpcs.EventStore.GetFirstToken, {}))[0]!.token === head
  )
  await run(`${update}=36500d`)
}

await t.test('a copy of an encrypted context is not stored in plaintext by accident', async t => {
  const encrypt = async (name: string) => {
    const context = await Context.create(t, server, name)
    await run(`configure-plugin -p encryption -c ${name} -prop key=secret:master fields=Joined:$.id:$.email`)
    await run(`activate-plugin -p encryption -c ${name}`)
    return context
  }
  const { client } = await encrypt('personal')
  await client.events.append([{ type: 'Joined', data: { id: 'ada', email: 'ada@example.com' } }])
  t.match(await run('import -c personal --into plain'), {
    exitCode: 1,
    errors: /encryption .* is not active in context plain.*Nothing was written/
  })
  await encrypt('safe')
  t.match(await run('import -c personal --into safe'), { exitCode: 0 })
  t.same(filesWith(directory, 'ada@example.com'), [])

  await run('pause-plugin -p encryption -c personal --force')
  t.match(await run('import -c personal --into plain'), {
    exitCode: 1,
    errors: /not active in context personal/
  })
  t.match(await run('import -c personal --into plain --ignore-plugins'), { exitCode: 0 })
})

await t.test('what the source stores encrypted counts, even if its "fields" no longer list it', async t => {
  const configure = (name: string, ...types: string[]) =>
    run(
      `configure-plugin -p encryption -c ${name} --force -prop key=secret:master fields=${types.map(type => `${type}:$.id:$.email`)}`
    )
  const create = async (name: string, ...types: string[]) => {
    const { client } = await Context.create(t, server, name)
    await configure(name, ...types)
    await run(`activate-plugin -p encryption -c ${name}`)
    return client.events
  }
  const refusal = (fields: string) => ({ exitCode: 1, errors: `would store in clear: ${fields}. ` })
  const data = { id: 'bob', email: 'bob@example.com' }
  const aggregate = { type: 'Member', id: 'bob', sequence: 0 }
  const original = await create('renamed', 'Old', 'Snapshot', 'Due', 'Later')
  await original.append([{ type: 'Old', data, aggregate }])
  await original.append([{ type: 'Later', data }])
  await original.saveSnapshot({ type: 'Snapshot', data, aggregate })
  await original.schedule({ type: 'Due', data }, { after: '1d' })
  await configure('renamed', 'New')
  const files = testDirectory(t)
  await run(`export -c renamed -f ${files}/all`)
  await run(`export -c renamed -f ${files}/first --until 0`)

  const copy = await create('moved', 'New')
  const [fromServer, fromFile] = ['import -c renamed --into moved', `import -f ${files}/all -c moved`]
  t.match(await run(fromServer), refusal('$.email of Due, $.email of Snapshot'))
  await configure('moved', 'New', 'Snapshot', 'Due')
  for (const command of [fromServer, fromFile, `${fromFile} --dry-run`, `${fromFile} --into missing`])
    t.match(await run(command), refusal('$.email of Old, $.email of Later'), command)
  t.equal(await copy.head(), 0)

  await configure('moved', 'New', 'Snapshot', 'Due', 'Old')
  t.has(await run(`import -f ${files}/first -c moved`), { exitCode: 0 })
  for (const command of [fromServer, fromFile])
    t.match(await run(command), refusal('$.email of Later'), 'a resumed import is checked too')

  await configure('moved', 'New', 'Snapshot', 'Due', 'Old', 'Later')
  await run('pause-plugin -p encryption -c moved --force')
  await run(`export -c renamed -f ${files}/second --since 1`)
  t.match(await run(`import -f ${files}/second -c moved --append`), refusal('$.email of Later'))
  await run('activate-plugin -p encryption -c moved')
  t.match(await run(fromServer), { exitCode: 0, output: /2 events.*1 snapshot.*1 scheduled event/s })
  t.same(filesWith(directory, data.email), [])

  t.has(await run(`${fromFile} --into clear --ignore-plugins`), { exitCode: 0 })
  t.notSame(filesWith(directory, data.email), [])
})

await t.test('a copy is not ready if retention has deleted events that the source has', async t => {
  await (await Context.create(t, server, 'kept')).append(classicEvent('a', 0))
  t.has(await run('import -c kept --into trimmed'), { exitCode: 0 })
  await expire(await Context.open(t, server, 'trimmed'), 'trimmed')
  t.match(await run('import -c kept --into trimmed --append'), {
    exitCode: 1,
    errors: /deleted the events before token 1 from the target/
  })
})

await t.test('retention may delete the events that a following import has copied, but no others', async t => {
  const original = await Context.create(t, server, 'expiring')
  await original.append(classicEvent('a', 0), classicEvent('a', 1))
  const start = (into: string) =>
    new RunningCommand(directory, 'import', '-c', 'expiring', '--into', into, '--follow')
  const late = start('late')
  await late.following()
  void late.signal('SIGSTOP')
  await original.append(classicEvent('a', 2))
  const prompt = start('prompt')
  await prompt.following()
  await expire(original, 'expiring')
  t.match(await prompt.signal('SIGINT'), { exitCode: 0, output: /The copy is complete/ })
  t.match(await late.signal('SIGCONT'), { exitCode: 1, errors: /deleted the events from token 2 on/ })
  t.match(await run('export -c expiring'), { exitCode: 0, errors: /events before token 3 have been deleted/ })
})
