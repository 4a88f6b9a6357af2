import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { BytesClient } from '../support/bytes-client.js'
import { allSettled, listContexts } from '../support/cluster-processes.js'
import { runInProcess, runMyelin } from '../support/command-line.js'
import { appendRequest, sourceRequest, tagsRequest } from '../support/dcb-messages.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'

const SERVICE = '/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore'
const SMALL_SEGMENTS = { 'axoniq.axonserver.event.segment-size': '16KB' }

t.test(
  'the command line creates, searches, backs up, restores and preserves DCB contexts',
  { timeout: 400_000 },
  async t => {
    const root = testDirectory(t, { node: {}, restored: {} })
    const start = (name: string) =>
      ServerProcess.start({ directory: join(root, name), standalone: false, properties: SMALL_SEGMENTS })
    let server = await start('node')
    const myelin = async (...args: string[]) => {
      const { exitCode, output, errors } = await runInProcess([...args, '-S', server.url])
      t.equal(exitCode, 0, `${args.join(' ')} ${errors}`)
      return output
    }
    const connect = () => {
      const client = new BytesClient(server.address)
      t.teardown(() => client.close())
      return client
    }
    const append = () =>
      new Promise(resolve =>
        connect()
          .clientStream(`${SERVICE}/Append`, resolve)
          .end(appendRequest([{ id: '1', name: 'Opened', tags: ['course=logic'] }]))
      )
    const claim = (tag: string) =>
      connect().unary(
        `${SERVICE}/Append`,
        appendRequest([{ id: tag, name: 'Taken', tags: [tag], payloadBytes: 5000 }], {
          from: 0,
          criteria: [{ tags: [tag] }]
        })
      )
    const count = async (tag: string) =>
      (
        await connect()
          .serverStream(`${SERVICE}/Source`, sourceRequest({ from: 0, criteria: [{ tags: [tag] }] }))
          .toArray()
      ).length - 1
    t.teardown(() => server.stop('SIGKILL'))

    await myelin('init-cluster', '--dcb')
    await myelin('register-context', '-c', 'courses', '--dcb')
    await myelin('register-context', '-c', 'orders')
    await append()
    await connect().unary(`${SERVICE}/AddTags`, tagsRequest(0, ['room=1']))
    t.match(await myelin('events'), /course=logic.*Opened/)
    for (let seat = 0; seat < 10; seat++) await claim(`seat=${seat}`)
    await myelin('backup', 'create', 'saved')
    await append()
    t.equal(await count('course=logic'), 2)

    await server.stop('SIGKILL')
    server = await start('node')
    t.same([await count('course=logic'), await count('room=1')], [2, 1], 'after a kill')
    const listed = (await listContexts(server.url)).filter(context => 'dcbContext' in context)
    t.same(
      listed.map(({ context }) => context),
      ['courses', 'default']
    )
    const metrics = await (await fetch(`${server.url}/actuator/prometheus`)).text()
    t.equal(metrics.match(/^myelin_dcb_conflicts/gm)?.length, 2)

    await server.stop('SIGKILL')
    rmSync(join(root, 'node', 'data', '_journal'), { recursive: true })
    server = await start('node')
    t.same([await count('course=logic'), await count('room=1')], [2, 1], 'after the loss of the journal')

    await server.stop('SIGKILL')
    t.match(await runMyelin(['backup', 'restore', join(root, 'node', 'saved')], join(root, 'restored')), {
      exitCode: 0
    })
    server = await start('restored')
    t.same([await count('course=logic'), await count('room=1')], [1, 1], 'from the backup')
    // The backup code is unaware of tags, yet conditions must see all of them.
    for (const tag of ['seat=0', 'seat=9', 'room=1']) await t.rejects(claim(tag), /consistency/i, tag)
    await t.resolves(claim('seat=10'))

    await myelin('delete-context', '-c', 'default', '--preserve-event-store', '--yes')
    t.match(await runInProcess(['register-context', '-c', 'default', '-S', server.url]), {
      errors: /create the context with --dcb/
    })
    await myelin('register-context', '-c', 'default', '--dcb')
    await allSettled(server.url)
    for (const tag of ['seat=0', 'seat=10', 'room=1'])
      await t.rejects(claim(tag), /consistency/i, `${tag} is preserved`)
    await t.resolves(claim('seat=11'))
  }
)
