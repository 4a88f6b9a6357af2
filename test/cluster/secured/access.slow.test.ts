import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { status as GrpcStatus } from '@grpc/grpc-js'
import t from 'tap'
import { BytesClient } from '../../support/bytes-client.js'
import { ClusterProcesses, hasPrimaries } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { filesWith } from '../../support/files-with.js'
import { StreamClient, streamProperties } from '../../support/stream-client.js'
import { until } from '../../support/until.js'

const PREFIX = 'axoniq.axonserver.accesscontrol'
const INTERNAL = 'the-common-token-of-all-nodes'
const names = ['node-1', 'node-2', 'node-3'] as const

/** Starts three nodes with access control enabled from the start. node-3 is outside `_admin`. */
async function securedCluster(nodes: ClusterProcesses) {
  const { internal } = await nodes.ports('node-1')
  const start = (name: string, contexts: string) =>
    nodes.start(name, {
      properties: {
        [`${PREFIX}.enabled`]: 'true',
        [`${PREFIX}.internal-token`]: INTERNAL,
        'axoniq.axonserver.autocluster.first': `localhost:${internal}`,
        'axoniq.axonserver.autocluster.contexts': contexts
      }
    })
  await Promise.all([
    start('node-1', '_admin,orders,bills'),
    start('node-2', '_admin,orders'),
    start('node-3', 'orders')
  ])
}

t.test(
  "a cluster with access control serves only what the caller's roles allow",
  { timeout: 300_000 },
  async t => {
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    await securedCluster(nodes)
    const systemToken = (name: string) =>
      readFileSync(join(nodes.server(name).directory, 'security', '.token'), 'utf8').trim()
    const run = async (name: string, ...args: string[]) => nodes.run(name, ...args, '-t', systemToken(name))
    await until('all nodes are members', async () => {
      return hasPrimaries((await run('node-1', 'contexts')).output, 'orders', 3)
    })

    const registered = await run('node-2', 'register-application', '-a', 'shop', '-r', 'USE_CONTEXT@orders')
    t.equal(registered.errors, '')
    const [, token = ''] = /AccessToken is: (\S+)/.exec(registered.output) ?? []
    const clients = names.map(name => new EventClient(nodes.server(name).address, 'orders', token))
    t.teardown(() => {
      for (const client of clients) client.close()
    })

    await t.test('an application registered on one node works on all nodes', async t => {
      for (const [i, client] of clients.entries()) await client.append(`a-${i}`, 0, 1)
      t.equal(await clients[2]!.lastToken(), 2)
    })

    await t.test(
      'other callers are denied with the operation and context in the error, and store nothing',
      async t => {
        const refused = async (
          context: string,
          given: string | undefined,
          code: string,
          expected: RegExp
        ) => {
          const client = new EventClient(nodes.server('node-1').address, context, given)
          await t.rejects(client.append('x', 0, 1), {
            code: GrpcStatus.PERMISSION_DENIED,
            details: expected,
            metadata: { internalRepr: new Map([['axoniq-errorcode', [code]]]) }
          })
          client.close()
        }
        await refused('orders', undefined, 'AXONIQ-1000', /requires an access token/)
        await refused('orders', 'somebody-elses-token', 'AXONIQ-1001', /token is not valid/)
        await refused('orders', INTERNAL, 'AXONIQ-1001', /token is not valid/)
        await refused(
          'bills',
          token,
          'AXONIQ-1001',
          /shop is not authorized for APPEND_EVENT in context bills/
        )
        await refused('unknown', token, 'AXONIQ-1001', /unknown/)
        t.equal(await clients[0]!.lastToken(), 2)
      }
    )

    await t.test('revoking a role ends open streams on every node, and survives a restart', async t => {
      const reading = clients.map(client =>
        client.read(100, 60_000).then(
          () => 'read',
          error => (error as { details: string }).details
        )
      )
      await nodes.kill('node-3')
      await nodes.start('node-3', {
        properties: { [`${PREFIX}.enabled`]: 'true', [`${PREFIX}.internal-token`]: INTERNAL }
      })
      t.match(await reading[2], /./, "a crash ends the node's streams")
      await run('node-1', 'register-application', '-a', 'shop', '-r', 'MONITOR@orders')
      for (const reason of await Promise.all(reading.slice(0, 2)))
        t.match(reason, /shop is not authorized for LIST_EVENTS/)
      await until('node-3, which is outside _admin, also denies the application', async () => {
        const error = await clients[2]!.lastToken().catch((error: { details: string }) => error)
        return typeof error === 'object' && /shop is not authorized for/.test(error.details)
      })
    })

    await t.test('no log and no file except .token contains a secret', async t => {
      const secrets = [token, INTERNAL, ...names.map(systemToken)]
      for (const name of names) {
        const { output, directory } = nodes.server(name)
        for (const secret of secrets) t.notOk(output.includes(secret), `log of ${name}`)
        const files = secrets.flatMap(secret => filesWith(directory, secret))
        t.same(
          files.filter(path => basename(path) !== '.token'),
          [],
          `files of ${name}`
        )
      }
    })

    await t.test(
      'persistent streams enforce roles, and close their segments when the leader is lost',
      async t => {
        const token = 'the-token-of-the-projection'
        const { address, url } = nodes.server('node-3')
        const client = new BytesClient(address, 'orders', { token })
        t.teardown(() => client.close())
        const grant = (roles: string) =>
          until(`the projection gets ${roles}`, async () => {
            const { exitCode } = await run(
              'node-1',
              'register-application',
              '-a',
              'mail',
              '-T',
              token,
              '-r',
              roles
            )
            return exitCode === 0
          })
        const untilStatus = (method: string, path: string, status: number) =>
          until(`${method} ${path} returns ${status}`, async () => {
            const headers = { 'AxonIQ-Access-Token': token }
            return (
              (await fetch(`${url}/internal/persistent-streams${path}`, { method, headers })).status ===
              status
            )
          })
        const open = () => StreamClient.over(client).open('mail', streamProperties({ segments: 2 }))
        let stream = open()
        const reads = (what: string, isReached: () => boolean) =>
          until(what, () => {
            if (isReached()) return true
            if (stream.outcome !== undefined) stream = open()
            return false
          })
        const getsEvents = () =>
          reads('the events arrive', () => stream.outcome === undefined && stream.events.length >= 3)

        await grant('READ_EVENTS@orders,CONTEXT_ADMIN@bills')
        await getsEvents()
        await untilStatus('GET', '?context=orders', 200)
        await untilStatus('DELETE', '/mail?context=orders', 403)
        await grant('CONTEXT_ADMIN@orders')
        await reads('the stream is denied', () =>
          /mail is not authorized for LIST_EVENTS/.test(stream.outcome ?? '')
        )
        await untilStatus('POST', '/mail/reset?to=tail&context=orders', 200)

        await grant('USE_CONTEXT@orders')
        await getsEvents()
        await Promise.all([nodes.kill('node-1'), nodes.kill('node-2')])
        await until('the call fails', () => stream.outcome !== undefined)
        t.not(stream.outcome, 'OK')
        await until("the stream's segments are closed", () => stream.segments.size === 0)
      }
    )
  }
)
