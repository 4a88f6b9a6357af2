import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Client, credentials, Metadata, type StatusObject, status } from '@grpc/grpc-js'
import t from 'tap'
import { wrapMessage } from '../../src/wire/index.js'
import { allSettled } from '../support/cluster-processes.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { until } from '../support/until.js'

const PACKAGE = '/io.axoniq.axonserver.grpc'
const EMPTY = Buffer.alloc(0)
const text = (field: number, value: string) => wrapMessage(field, Buffer.from(value))
const message = (field: number, ...parts: Buffer[]) => wrapMessage(field, Buffer.concat(parts))
const number = (field: number, value: number) => Buffer.of(field << 3, value)
/** This method sends nothing but acknowledgements of its requests. */
const UPLOAD = `${PACKAGE}.event.EventTransformationService/TransformEvents`
const SEARCH = `${PACKAGE}.event.EventStore/QueryEvents`

interface EndlessMethod {
  /** The request that opens the stream. */
  readonly request: Buffer
  /** Whether the client half-closes after its request, as it does on a server stream. */
  readonly isServerStream?: true
  /** Defaults to a classic context. */
  readonly scope?: 'dcb' | 'node'
}

/** The methods whose responses have no natural end, in the order in which the test opens them. */
const ENDLESS: Readonly<Record<string, EndlessMethod>> = {
  [`${PACKAGE}.control.PlatformService/OpenStream`]: {
    request: message(1, text(1, 'client'), text(2, 'app'))
  },
  [`${PACKAGE}.command.CommandService/OpenStream`]: {
    request: message(1, text(2, 'Order'), text(4, 'client'))
  },
  [`${PACKAGE}.query.QueryService/OpenStream`]: { request: message(1, text(2, 'Find'), text(5, 'client')) },
  [`${PACKAGE}.query.QueryService/Subscription`]: { request: message(4, number(2, 10)) },
  [`${PACKAGE}.event.EventStore/ListEvents`]: { request: number(2, 10) },
  [SEARCH]: { request: Buffer.concat([text(1, 'token >= 0'), number(2, 10), number(3, 1)]) },
  [`${PACKAGE}.streams.PersistentStreamService/OpenStream`]: {
    request: message(1, text(1, 'stream'), text(2, 'client'), message(3, number(1, 1)))
  },
  [`${PACKAGE}.event.dcb.DcbEventStore/Stream`]: { request: EMPTY, isServerStream: true, scope: 'dcb' },
  [`${PACKAGE}.admin.ContextAdminService/SubscribeContextUpdates`]: {
    request: EMPTY,
    isServerStream: true,
    scope: 'node'
  },
  '/grpc.health.v1.Health/Watch': { request: EMPTY, isServerStream: true, scope: 'node' }
}

t.test(
  'no endless stream ends with OK when its context is deleted or the node stops',
  { timeout: 300_000 },
  async t => {
    const server = await ServerProcess.start()
    const client = new Client(server.address, credentials.createInsecure())
    t.teardown(async () => {
      client.close()
      await server.remove()
    })
    for (const context of ['deleted', 'kept']) {
      await createContext(server, context, false)
      await createContext(server, `${context}-dcb`, true)
    }
    await allSettled(server.url)

    // A new method that keeps its call open is caught here, and must be added to the table.
    const others = streamingMethods().filter(({ path }) => !(path in ENDLESS) && path !== UPLOAD)
    t.same(
      others.filter(({ isBidirectional }) => isBidirectional),
      []
    )
    const finite = others.map(({ path }) =>
      open(client, path, { request: EMPTY, isServerStream: true }, 'default')
    )
    await until('every other response stream has ended by itself', async () =>
      finite.every(call => call.status !== undefined)
    )

    const entries = Object.entries(ENDLESS)
    const deleted = entries
      .filter(([, { scope }]) => scope !== 'node')
      .map(([path, method]) => open(client, path, method, 'deleted'))
    const kept = entries.map(([path, method]) => open(client, path, method, 'kept'))
    await until('the searches have started', async () =>
      [...deleted, ...kept].every(
        call => call.path !== SEARCH || call.hasResponse || call.status !== undefined
      )
    )
    t.same(
      [...deleted, ...kept].filter(call => call.status !== undefined),
      [],
      'all streams are open'
    )

    for (const context of ['deleted', 'deleted-dcb'])
      await fetch(`${server.url}/v1/context/${context}`, { method: 'DELETE' })
    for (const { path, ended } of deleted) {
      const { code, metadata } = await ended()
      t.not(code, status.OK, `context deleted: ${path}`)
      t.match(metadata.get('axoniq-errorcode')[0], /^AXONIQ-(1302|1400)$/)
    }
    t.same(
      kept.filter(call => call.status !== undefined),
      [],
      'the streams of other contexts stay open'
    )

    await server.stop()
    for (const { path, ended } of kept) {
      const { code, metadata } = await ended()
      t.same(
        [code, metadata.get('axoniq-errorcode')],
        [status.UNAVAILABLE, ['AXONIQ-1400']],
        `node stopped: ${path}`
      )
    }
  }
)

async function createContext({ url }: ServerProcess, context: string, dcbContext: boolean): Promise<void> {
  const body = JSON.stringify({ context, replicationGroup: 'default', dcbContext })
  const response = await fetch(`${url}/v1/context`, {
    method: 'POST',
    body,
    headers: { 'content-type': 'application/json' }
  })
  if (!response.ok) throw new Error(await response.text())
}

function open(
  client: Client,
  path: string,
  { request, isServerStream, scope }: EndlessMethod,
  context: string
) {
  const bytes = (value: Buffer) => value
  const metadata = new Metadata()
  metadata.set('AxonIQ-Context', scope === 'dcb' ? `${context}-dcb` : context)
  const stream = client.makeBidiStreamRequest(path, bytes, bytes, metadata)
  stream.write(request)
  if (isServerStream) stream.end()
  const call = {
    path,
    hasResponse: false,
    status: undefined as StatusObject | undefined,
    async ended(): Promise<StatusObject> {
      await until(`${path} has ended`, async () => call.status !== undefined)
      return call.status!
    }
  }
  stream
    .on('data', () => (call.hasResponse = true))
    .on('error', () => {})
    .on('status', final => (call.status = final))
  return call
}

/** Lists the methods in the proto files that respond with a stream. */
function streamingMethods(): { path: string; isBidirectional: boolean }[] {
  const directory = join(repository, 'proto')
  return readdirSync(directory)
    .filter(name => name.endsWith('.proto'))
    .flatMap(file => {
      const source = readFileSync(join(directory, file), 'utf8')
      const name = /^package (.+);/m.exec(source)![1]
      return [...source.matchAll(/^service (\w+) \{(.*?)^\}/gms)].flatMap(([, service, body]) =>
        [...body!.matchAll(/^\s*rpc (\w+)\((stream )?[\w.]+\) returns \(stream /gm)].map(
          ([, method, stream]) => ({
            path: `/${name}.${service}/${method}`,
            isBidirectional: stream !== undefined
          })
        )
      )
    })
}
