import { readFileSync } from 'node:fs'
import { type ChannelCredentials, credentials } from '@grpc/grpc-js'
import t from 'tap'
import { TestAuthority } from '../../support/certificates.js'
import { EventClient } from '../../support/event-client.js'
import { freePorts } from '../../support/free-ports.js'
import { testServer } from '../../support/test-server.js'
import { call } from '../rest/http-client.js'

const ssl = 'axoniq.axonserver.ssl'

t.test('nodes that require certificates admit only those of their own CA', async t => {
  const directory = t.testdir()
  const authority = new TestAuthority(directory)
  const own = authority.write('own')
  const foreign = new TestAuthority(directory, 'other').write('foreign')
  const ports = await freePorts(3)
  const start = (name: string, port: number, { certificate, key }: typeof own) =>
    testServer(t, {
      properties: {
        'axoniq.axonserver.name': name,
        'axoniq.axonserver.standalone': false,
        'axoniq.axonserver.internal-port': port,
        [`${ssl}.enabled`]: true,
        [`${ssl}.cert-chain-file`]: certificate,
        [`${ssl}.private-key-file`]: key,
        [`${ssl}.client-auth`]: 'require',
        [`${ssl}.trust-manager-file`]: authority.file,
        [`${ssl}.internal-client-auth`]: 'require',
        [`${ssl}.internal-trust-manager-file`]: authority.file
      }
    })
  const [first, second, stranger] = await Promise.all([
    start('first', ports[0]!, own),
    start('second', ports[1]!, own),
    start('stranger', ports[2]!, foreign)
  ])
  await first.run('init-cluster')

  await t.test('as clients', async t => {
    const lastToken = (channel: ChannelCredentials) => {
      const client = new EventClient(
        first.address.replace('127.0.0.1', 'localhost'),
        'default',
        undefined,
        channel
      )
      return client.lastToken().finally(() => client.close())
    }
    const ca = readFileSync(authority.file)
    const presenting = ({ certificate, key }: typeof own) =>
      credentials.createSsl(ca, readFileSync(key), readFileSync(certificate))
    t.equal(await lastToken(presenting(own)), -1)
    for (const channel of [presenting(foreign), credentials.createSsl(ca), credentials.createInsecure()])
      await t.rejects(lastToken(channel), /UNAVAILABLE/)
  })

  await t.test('as peers', async t => {
    const join = ['register-node', '-h', 'localhost', '-p', `${ports[0]}`, '--no-contexts']
    await t.rejects(stranger.run(...join), /its CA is not in .*ca\.pem/)
    await second.run(...join)
    const nodes = (await call(`${first.url}/v1/public`)).body as { name: string }[]
    t.same(nodes.map(({ name }) => name).sort(), ['first', 'second'])
  })
})
