import { randomUUID } from 'node:crypto'
import { credentials, Client as Stub } from '@grpc/grpc-js'
import { type Client, connect, type Rpc, rpcs } from '../../src/client/entry.js'
import { ServerProcess } from '../../test/support/server-process.js'
import { closedLoop } from '../measuring/load.js'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'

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

const CASES = [
  ['append', 1],
  ['append', 64],
  ['command', 1],
  ['command', 64],
  ['stream', 1]
] as const

/** Compares `myelin/client` with bare grpc-js stubs, which use the same codecs and also convert their payloads from and to JSON. */
export async function typescriptClient(run: Run): Promise<void> {
  const server = await ServerProcess.start()
  const client = await connect({ servers: [server.address] })
  const stub = new Stub(server.address, credentials.createInsecure())
  try {
    const contenders = { stubs: await withStubs(stub), client: await withClient(client) }
    await client.events.append(Array.from({ length: STREAMED_EVENTS }, newEvent))
    for (const [kind, inFlight] of CASES) {
      const load = { inFlight, events: kind === 'stream' ? STREAMED_EVENTS : 1, pids: [server.pid] }
      const subjects = Object.entries(contenders).map(([name, contender]) => ({
        name,
        measure: (seconds: number) => closedLoop({ ...load, operation: contender[kind] }, seconds)
      }))
      const [stubs, own] = await run.compare(`${kind}, ${inFlight} in flight`, subjects, { rounds: 9 })
      run.atLeast('rate relative to the stubs', ratioOf(own!, stubs!, 'perSecond'), RATIO_MIN)
    }
  } finally {
    stub.close()
    await client.close()
    await server.remove()
  }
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
