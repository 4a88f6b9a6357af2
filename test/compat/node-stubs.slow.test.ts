import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { type ClientDuplexStream, credentials, makeClientConstructor } from '@grpc/grpc-js'
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader'
import t, { type Test } from 'tap'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'

// These stubs encode with protobuf.js, so they share no code with the server's own codecs.
const definitions = loadSync(['event.proto', 'command.proto'], {
  includeDirs: [join(repository, 'proto')],
  longs: Number,
  defaults: true
})

interface Inbound {
  readonly ack?: object
  readonly command?: { readonly messageIdentifier: string }
}

t.test('Node.js stubs generated from proto/ work', async t => {
  const server = await ServerProcess.start()
  t.teardown(() => server.remove())
  t.teardown(() => server.stop())

  t.test('events are appended and read back', async t => {
    const store = connect(t, 'event.EventStore', server)
    const aggregateId = randomUUID()
    const confirmation = await awaitResponse(done => {
      const call = store.appendEvent!(done)
      for (let i = 0; i < 5; i++) call.write(event(aggregateId, i))
      call.end()
    })
    t.hasStrict(confirmation, { success: true })
    const stream = store.listAggregateEvents!({ aggregateId })
    const sequences: number[] = []
    stream.on('data', (read: ReturnType<typeof event>) => sequences.push(read.aggregateSequenceNumber))
    await once(stream, 'end')
    t.strictSame(sequences, [0, 1, 2, 3, 4])
  })

  t.test('a command reaches its handler', async t => {
    const commands = connect(t, 'command.CommandService', server)
    const handler: ClientDuplexStream<object, Inbound> = commands.openStream!()
    t.teardown(() => handler.end())
    handler.on('error', () => {})
    const acknowledged = new Promise<void>(resolve => {
      handler.on('data', ({ ack, command }: Inbound) => {
        if (ack) resolve()
        if (!command) return
        const requestIdentifier = command.messageIdentifier
        handler.write({ commandResponse: { messageIdentifier: randomUUID(), requestIdentifier } })
      })
    })
    handler.write({
      instructionId: randomUUID(),
      subscribe: { messageId: randomUUID(), command: 'greet', clientId: 'node-1', componentName: 'node' }
    })
    handler.write({ flowControl: { clientId: 'node-1', permits: 100 } })
    await acknowledged
    const messageIdentifier = randomUUID()
    const response = await awaitResponse(done =>
      commands.dispatch!({ messageIdentifier, name: 'greet' }, done)
    )
    t.hasStrict(response, { requestIdentifier: messageIdentifier, errorCode: '' })
  })
})

function connect(t: Test, service: string, server: ServerProcess) {
  const definition = definitions[`io.axoniq.axonserver.grpc.${service}`] as ServiceDefinition
  const client = new (makeClientConstructor(definition, service))(
    server.address,
    credentials.createInsecure()
  )
  t.teardown(() => client.close())
  return client
}

function awaitResponse(
  call: (done: (error: Error | null, response: unknown) => void) => void
): Promise<unknown> {
  return new Promise((resolve, reject) =>
    call((error, response) => (error ? reject(error) : resolve(response)))
  )
}

function event(aggregateIdentifier: string, aggregateSequenceNumber: number) {
  return {
    messageIdentifier: randomUUID(),
    aggregateIdentifier,
    aggregateSequenceNumber,
    aggregateType: 'Order',
    timestamp: Date.now()
  }
}
