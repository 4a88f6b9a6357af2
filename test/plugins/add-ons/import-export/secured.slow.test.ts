import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { rpcs } from '../../../../src/client/entry.js'
import { TestAuthority } from '../../../support/certificates.js'
import { runInProcess, runMyelin } from '../../../support/command-line.js'
import { testDirectory } from '../../../support/test-directory.js'
import { Context, classicEvent, RunningCommand, startServer } from './fixture.js'

const PREFIX = 'axoniq.axonserver'

t.test('an import of all contexts between two secured servers outlasts a crash of each', async t => {
  const root = testDirectory(t, { source: {}, target: {} })
  const [source, target] = await Promise.all(
    ['source', 'target'].map(async name => {
      const directory = join(root, name)
      const authority = new TestAuthority(directory, name)
      const { certificate, key } = authority.write('node', { hosts: ['localhost'] })
      const properties = {
        [`${PREFIX}.ssl.enabled`]: 'true',
        [`${PREFIX}.ssl.cert-chain-file`]: certificate,
        [`${PREFIX}.ssl.private-key-file`]: key,
        [`${PREFIX}.accesscontrol.enabled`]: 'true'
      }
      const server = await startServer(t, { directory, properties })
      const systemToken = readFileSync(join(directory, 'security/.token'), 'utf8').trim()
      const admin = async (...args: string[]) =>
        t.has(await runInProcess([...args, '-S', server.url, '-t', systemToken]), { exitCode: 0 })
      await admin(
        'register-application',
        '-a',
        'admin',
        '-r',
        'ADMIN@_admin,USE_CONTEXT@*',
        '-T',
        `${name}-admin-token`
      )
      const tls = { ca: readFileSync(authority.file) }
      const open = (context: string, isDcb = false) =>
        Context.open(t, server, context, isDcb, { tls, token: `${name}-admin-token` })
      const crash = async () => {
        await server.stop('SIGKILL')
        const ports = { [`${PREFIX}.port`]: `${server.grpcPort}`, 'server.port': `${server.httpPort}` }
        await startServer(t, { directory, properties: { ...properties, ...ports } })
      }
      return { server, ca: authority.file, admin, open, crash }
    })
  )
  await source!.admin('register-context', '-c', 'courses', '--dcb')
  await source!.admin(
    'register-application',
    '-a',
    'reader',
    '-r',
    'READ_EVENTS@courses',
    '-T',
    'source-reader-token'
  )
  const [orders, courses] = [await source!.open('default'), await source!.open('courses', true)]
  await orders.append(classicEvent('a', 0))
  await orders.call(rpcs.EventStore.AppendSnapshot, classicEvent('a', 0))
  await courses.appendTagged({ id: '0', name: 'Opened', tags: ['course=logic'] })

  const from = ['import', '--from', source!.server.address, '--from-cacert', source!.ca]
  const to = ['-S', target!.server.url, '--cacert', target!.ca, '-t', 'target-admin-token']
  t.match(await runInProcess([...from, ...to]), {
    exitCode: 1,
    errors: /Cannot connect to context default.*--from-token/
  })
  t.match(
    await runInProcess([
      ...from,
      '--from-token',
      'source-reader-token',
      '-c',
      'courses',
      '--into',
      'read',
      ...to
    ]),
    { exitCode: 0, output: /\(DCB\).*verified 1 event/s },
    'the role READ_EVENTS suffices in the source'
  )
  const unverified = [
    '--from',
    source!.server.address,
    '--from-insecure-ssl',
    '--from-token',
    'source-reader-token',
    '-c',
    'courses'
  ]
  t.has(await runMyelin(['export', ...unverified, '-f', 'courses.jsonl'], root), { exitCode: 0 })
  t.match(readFileSync(join(root, 'courses.jsonl'), 'utf8'), '"tags":[{"key":"course","value":"logic"}]')

  const command = new RunningCommand(
    root,
    ...from,
    '--from-token',
    'source-admin-token',
    ...to,
    '--all',
    '--follow'
  )
  await command.following()
  await target!.crash()
  await orders.append(classicEvent('a', 1))
  await source!.crash()
  await courses.head()
  await courses.appendTagged({ id: '1', name: 'Closed', tags: ['course=logic'] })
  t.match(await command.signal('SIGINT'), {
    exitCode: 0,
    output:
      /verified 1 snapshot.*every event of courses and default. The source lists no other contexts for this token.*To switch over/s
  })
  t.strictSame(await (await target!.open('default')).views(), await orders.views())
  t.strictSame(await (await target!.open('courses', true)).views(), await courses.views())

  const again = new RunningCommand(
    root,
    ...from,
    '--from-token',
    'source-admin-token',
    ...to,
    '--all',
    '--follow'
  )
  await again.following()
  await source!.admin('register-context', '-c', 'late')
  t.match(await again.signal('SIGINT'), { exitCode: 1, errors: /new contexts: late. Do not switch over/ })

  await courses.client.events.schedule({ type: 'Overdue' }, { after: '1d' })
  const switchOver = (token: string) =>
    runInProcess([...from, '--from-token', token, '-c', 'courses', ...to, '--switch-over'])
  t.match(await switchOver('source-reader-token'), { exitCode: 1, errors: /AXONIQ-1001/ })
  await courses.client.events.schedule({ type: 'Overdue' }, { after: '1d' })
  t.match(await switchOver('source-admin-token'), {
    exitCode: 0,
    output: /2 scheduled events.*now publishes/s
  })
})
