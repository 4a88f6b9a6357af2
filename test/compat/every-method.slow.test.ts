import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Client, credentials, status } from '@grpc/grpc-js'
import t from 'tap'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'

const PROTO = join(repository, 'proto')
const UNKNOWN = '/io.axoniq.axonserver.grpc.event.EventStore/NoSuchMethod'
/** This method sends nothing until a context changes, and never completes. */
const WAITING = /\/SubscribeContextUpdates$/

t.test('every method in the proto files is implemented', { timeout: 300_000 }, async t => {
  const server = await ServerProcess.start()
  const client = new Client(server.address, credentials.createInsecure())
  t.teardown(async () => {
    client.close()
    await server.remove()
  })
  const paths = readdirSync(PROTO)
    .filter(name => name.endsWith('.proto'))
    .flatMap(methodsIn)
  t.equal(paths.length, 105)
  const unimplemented = new Set<string>()
  await Promise.all(
    [...paths, UNKNOWN].map(async path => {
      const code = await firstStatus(client, path)
      if (code === status.UNIMPLEMENTED || (code === status.DEADLINE_EXCEEDED && !WAITING.test(path)))
        unimplemented.add(path)
    })
  )
  t.same([...unimplemented], [UNKNOWN])
  t.equal(server.exitCode, null)
})

function methodsIn(file: string): string[] {
  const text = readFileSync(join(PROTO, file), 'utf8')
  const name = /^package (.+);/m.exec(text)![1]
  return [...text.matchAll(/^service (\w+) \{(.*?)^\}/gms)].flatMap(([, service, body]) =>
    [...body!.matchAll(/^\s*rpc (\w+)/gm)].map(([, method]) => `/${name}.${service}/${method}`)
  )
}

/** Sends one empty message. Returns OK as soon as a response arrives, or otherwise the final status of the call. */
function firstStatus(client: Client, path: string): Promise<status> {
  const bytes = (message: Buffer) => message
  const deadline = Date.now() + (WAITING.test(path) ? 2000 : 120_000)
  const call = client.makeBidiStreamRequest(path, bytes, bytes, { deadline })
  call.end(Buffer.alloc(0))
  return new Promise<status>(resolve => {
    call
      .on('data', () => resolve(status.OK))
      .on('error', () => {})
      .on('status', ({ code }) => resolve(code))
  }).finally(() => call.cancel())
}
