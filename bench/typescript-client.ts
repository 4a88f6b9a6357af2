/**
 * Compares `myelin/client` with bare grpc-js stubs, which use the same codecs and also convert their payloads from and to JSON. The two
 * take turns against one server, and each ratio is the median over the rounds.
 */
import { randomUUID } from 'node:crypto'
import { parseArgs } from 'node:util'
import { credentials, Client as Stub } from '@grpc/grpc-js'
import { type Client, connect, type Rpc, rpcs } from '../src/client/entry.js'
import { ServerProcess } from '../test/support/server-process.js'
import { measure, median } from './measure.js'

const RATIO_MIN = 0.7
const STREAMED_EVENTS = 20_000
const PERMITS = 4096
const DATA = { orderId: randomUUID(), product: 'book', quantity: 3, note: 'x'.repeat(200) }

interface Contender {
  append(): Promise<unknown>
  command(): Promise<unknown>
  /** Reads the first `STREAMED_EVENTS` events. */
  stream(): Promise<unknown>
}

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '9' }, seconds: { type: 'string', default: '0.5' } }
})
const server = await ServerProcess.start()
const client = await connect({ servers: [server.address] })
const stub = new Stub(server.address, credentials.createInsecure())
try {
  const contenders = [await withStubs(stub), await withClient(client)]
  await client.events.append(Array.from({ length: STREAMED_EVENTS }, newEvent))
  console.log(
    '| operation | in flight | stubs per second | client per second | ratio | CPU time ratio |\n|---|---|---|---|---|---|'
  )
  await compare(contenders, 'append', 1)
  await compare(contenders, 'append', 64)
  await compare(contenders, 'command', 1)
  await compare(contenders, 'command', 64)
  await compare(contenders, 'stream', 1, STREAMED_EVENTS)
} finally {
  stub.close()
  await client.close()
  await server.remove()
}

async function compare(contenders: Contender[], operation: keyof Contender, inFlight: number, items = 1) {
  const rates: number[][] = [[], []]
  const costs: number[][] = [[], []]
  for (let round = 0; round < Number(values.rounds); round++) {
    const load = {
      inFlight,
      seconds: Number(values.seconds),
      warmUpSeconds: round === 0 ? 1 : 0,
      serverPid: undefined
    }
    for (const i of round % 2 === 0 ? [0, 1] : [1, 0]) {
      const before = process.cpuUsage()
      let count = 0
      const row = await measure(operation, '', load, async () => {
        await contenders[i]![operation]()
        count++
      })
      const { user, system } = process.cpuUsage(before)
      costs[i]!.push((user + system) / count)
      rates[i]!.push(row.perSecond * items)
    }
  }
  const ratioOf = ([stubs, client]: number[][]) =>
    median(client!.map((value, round) => value / stubs![round]!))
  const ratio = ratioOf(rates)
  const cells = [
    operation,
    inFlight,
    ...rates.map(rate => Math.round(median(rate))),
    ratio.toFixed(2),
    ratioOf(costs).toFixed(2)
  ]
  console.log(`| ${cells.join(' | ')} |`)
  if (ratio < RATIO_MIN) process.exitCode = 1
}

function newEvent() {
  return { type: 'ItemAdded', data: DATA, aggregate: { type: 'Order', id: randomUUID(), sequence: 0 } }
}

async function withClient({ events, commands }: Client): Promise<Contender> {
  await commands.handle('ByClient', ({ data }) => data)
  return {
    append: () => events.append([newEvent()]),
    command: () => commands.dispatch({ type: 'ByClient', data: DATA }),
    async stream() {
      for await (const { position } of events.stream()) if (position === STREAMED_EVENTS - 1) break
    }
  }
}

/** Returns the arguments with which a generated stub calls grpc-js. */
function method<Request, Response>({ path, request, response }: Rpc<Request, Response>) {
  const serialize = (message: Request) => {
    const { buffer, byteOffset, length } = request.encode(message).finish()
    return Buffer.from(buffer, byteOffset, length)
  }
  return [path, serialize, (bytes: Buffer) => response.decode(bytes)] as const
}

async function withStubs(stub: Stub): Promise<Contender> {
  const names = { clientId: 'stubs', componentName: 'stubs' }
  const envelope = (type: string, data: unknown) => ({
    messageIdentifier: randomUUID(),
    timestamp: Date.now(),
    payload: { type, revision: '', data: Buffer.from(JSON.stringify(data)) },
    metaData: {},
    processingInstructions: []
  })
  const parse = (message: { payload?: { data: Buffer } | undefined }): unknown =>
    JSON.parse(message.payload!.data.toString())
  const appendEvent = method(rpcs.EventStore.AppendEvent)
  const dispatch = method(rpcs.CommandService.Dispatch)

  const handler = stub.makeBidiStreamRequest(...method(rpcs.CommandService.OpenStream))
  const send = (request: object, instructionId = '') => handler.write({ request, instructionId } as never)
  const grant = (permits: number) => send({ $case: 'flowControl', value: { ...names, permits } })
  let handled = 0
  await new Promise<void>(resolve => {
    handler.on('error', () => {})
    handler.on('data', ({ request }) => {
      if (request.$case === 'ack') return resolve()
      const reply = { errorCode: '', requestIdentifier: request.value.messageIdentifier }
      send({ $case: 'commandResponse', value: Object.assign(envelope('Reply', parse(request.value)), reply) })
      if (++handled % (PERMITS / 2) === 0) grant(PERMITS / 2)
    })
    send(
      { $case: 'subscribe', value: { ...names, messageId: 'id', command: 'ByStubs', loadFactor: 100 } },
      'id'
    )
    grant(PERMITS)
  })

  return {
    append: () =>
      new Promise((resolve, reject) => {
        const aggregate = {
          aggregateType: 'Order',
          aggregateIdentifier: randomUUID(),
          aggregateSequenceNumber: 0,
          snapshot: false
        }
        stub
          .makeClientStreamRequest(...appendEvent, (error, response) =>
            error ? reject(error) : resolve(response)
          )
          .end(Object.assign(envelope('ItemAdded', DATA), aggregate))
      }),
    command: () =>
      new Promise((resolve, reject) => {
        const command = Object.assign(envelope('ByStubs', DATA), names, { name: 'ByStubs' })
        stub.makeUnaryRequest(...dispatch, command, (error, reply) =>
          error ? reject(error) : resolve(parse(reply!))
        )
      }),
    stream: () =>
      new Promise<void>((resolve, reject) => {
        const call = stub.makeBidiStreamRequest(...method(rpcs.EventStore.ListEvents))
        const request = {
          ...names,
          trackingToken: 0,
          processor: '',
          blacklist: [],
          forceReadFromLeader: false
        }
        call.on('error', reject)
        call.on('data', ({ token, event }) => {
          if (token >= STREAMED_EVENTS) return
          parse(event)
          if (token % (PERMITS / 2) === 0) call.write({ ...request, numberOfPermits: PERMITS / 2 })
          if (token < STREAMED_EVENTS - 1) return
          resolve()
          call.cancel()
        })
        call.write({ ...request, numberOfPermits: PERMITS / 2 })
      })
  }
}
