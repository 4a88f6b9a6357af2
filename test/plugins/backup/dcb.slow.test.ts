import { join } from 'node:path'
import t from 'tap'
import { allSettled, runMyelin } from '../../support/cluster-processes.js'
import { appendRequest, tagsRequest } from '../../support/dcb-messages.js'
import { EventClient } from '../../support/event-client.js'
import { ServerProcess } from '../../support/server-process.js'
import { testDirectory } from '../../support/test-directory.js'

const SERVICE = '/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore'
const PROPERTIES = {
  'axoniq.axonserver.standalone-dcb': 'true',
  'axoniq.axonserver.event.segment-size': '16KB'
}

t.test(
  'a restored DCB context checks conditions against all its tags, although the backup code is unaware of tags',
  async t => {
    const root = testDirectory(t, { old: {}, restored: {} })
    const start = async (name: string) => {
      const server = await ServerProcess.start({ directory: join(root, name), properties: PROPERTIES })
      const client = new EventClient(server.address)
      t.teardown(() => server.stop('SIGKILL').then(() => client.close()))
      const claim = (tag: string) =>
        client.unary(
          `${SERVICE}/Append`,
          appendRequest([{ id: tag, name: 'Taken', tags: [tag], payloadBytes: 5000 }], {
            from: 0,
            criteria: [{ tags: [tag] }]
          })
        )
      return { server, client, claim }
    }
    const old = await start('old')
    for (let seat = 0; seat < 10; seat++) await old.claim(`seat=${seat}`)
    await old.client.unary(`${SERVICE}/AddTags`, tagsRequest(1, ['seat=added']))
    t.equal((await runMyelin(['backup', 'create', 'b', '-S', old.server.url])).errors, '')
    t.equal((await runMyelin(['backup', 'restore', '../old/b'], join(root, 'restored'))).errors, '')

    const { server, claim } = await start('restored')
    for (const tag of ['seat=0', 'seat=9', 'seat=added']) await t.rejects(claim(tag), /consistency/i, tag)
    await t.resolves(claim('seat=10'))

    const run = async (...args: string[]) => (await runMyelin([...args, '-S', server.url])).errors
    t.equal(await run('delete-context', '-c', 'default', '--preserve-event-store'), '')
    t.match(await run('register-context', '-c', 'default'), /create the context with --dcb/)
    t.equal(await run('register-context', '-c', 'default', '--dcb'), '')
    await allSettled(server.url)
    for (const tag of ['seat=0', 'seat=10', 'seat=added'])
      await t.rejects(claim(tag), /consistency/i, `${tag} is preserved`)
    await t.resolves(claim('seat=11'))
  }
)
