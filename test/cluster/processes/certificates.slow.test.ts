import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { credentials } from '@grpc/grpc-js'
import t from 'tap'
import { TestAuthority } from '../../support/certificates.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { until } from '../../support/until.js'

const ssl = 'axoniq.axonserver.ssl'
const names = ['node-1', 'node-2', 'node-3'] as const

t.test(
  'certificates and their CA are rotated under load without a failed request',
  { timeout: 300_000 },
  async t => {
    const directory = mkdtempSync(join(tmpdir(), 'myelin-certs-'))
    const nodes = new ClusterProcesses()
    t.teardown(async () => {
      await nodes.remove()
      rmSync(directory, { recursive: true })
    })
    const [old, young] = ['old', 'young'].map(name => {
      mkdirSync(join(directory, name))
      return new TestAuthority(join(directory, name))
    }) as [TestAuthority, TestAuthority]
    const inside = (file: string) => join(directory, file)
    const trust = (...authorities: readonly TestAuthority[]) =>
      writeFileSync(inside('trust.pem'), authorities.map(({ issued }) => issued.certificate).join(''))
    // Issue these in advance. Key generation blocks this process, and clients that miss pings in the meantime are disconnected.
    const issued = new Map(
      [old, young].map(authority => [
        authority,
        {
          nodes: names.map(name => authority.write(name)),
          client: authority.issue({ name: 'app', use: 'client' })
        }
      ])
    )
    const give = (authority: TestAuthority) => {
      for (const [i, name] of names.entries()) {
        const { certificate, key } = issued.get(authority)!.nodes[i]!
        copyFileSync(key, inside(`${name}.key`))
        copyFileSync(certificate, inside(`${name}.pem`))
      }
    }
    trust(old)
    give(old)
    const autocluster = await nodes.autocluster('node-1')
    const start = (name: string) =>
      nodes.start(name, {
        properties: {
          ...autocluster,
          [`${ssl}.enabled`]: 'true',
          [`${ssl}.cert-chain-file`]: inside(`${name}.pem`),
          [`${ssl}.private-key-file`]: inside(`${name}.key`),
          [`${ssl}.client-auth`]: 'require',
          [`${ssl}.trust-manager-file`]: inside('trust.pem'),
          [`${ssl}.internal-client-auth`]: 'require',
          [`${ssl}.internal-trust-manager-file`]: inside('trust.pem'),
          'server.ssl.enabled': 'false',
          'myelin.tls.check-interval': '100ms'
        }
      })
    await Promise.all(names.map(start))
    await nodes.formed(names)

    const client = (authority: TestAuthority, node: string) => {
      const { certificate, key } = issued.get(authority)!.client
      const ca = readFileSync(inside('trust.pem'))
      const channel = credentials.createSsl(ca, Buffer.from(key), Buffer.from(certificate))
      const made = new EventClient(nodes.server(node).address, 'default', undefined, channel)
      t.teardown(() => made.close())
      return made
    }
    const failures: unknown[] = []
    let isOver = false
    let appended = 0
    const load = async (node: string) => {
      const own = client(old, node)
      for (let i = 0; !isOver; i++) {
        await own.append(`load-${node}`, i, 1).catch((error: unknown) => failures.push(error))
        appended++
      }
    }
    const loads = names.map(load)
    const isServed = (name: string) => {
      const lines = nodes
        .server(name)
        .output.split('\n')
        .filter(line => /reloaded certificates/.test(line))
      return lines.length >= 2
    }

    const waitForProgress = async () => {
      const before = appended
      await until('the load makes progress', () => appended > before + 50)
    }
    await waitForProgress()
    trust(old, young)
    await until('all nodes trust both CAs on both ports', () => names.every(isServed))
    give(young)
    await until('the new certificates are served', async () => {
      const responses = names.map(name => client(young, name).lastToken())
      return (await Promise.all(responses)).every(token => token >= 0)
    })
    await waitForProgress()
    trust(young)
    await until('the old CA is no longer trusted', () =>
      client(old, 'node-3')
        .lastToken()
        .then(
          () => false,
          () => true
        )
    )
    await waitForProgress()
    isOver = true
    await Promise.all(loads)
    t.same(failures, [])

    await nodes.server('node-3').stop()
    await start('node-3')
    await nodes.formed(names)
    await client(young, 'node-3').append('after', 0, 1)
  }
)
