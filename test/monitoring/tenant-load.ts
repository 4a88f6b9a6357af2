import { setTimeout as sleep } from 'node:timers/promises'
import { CommandProviderInbound, CommandProviderOutbound } from '../../src/wire/generated/command.js'
import { PlatformInboundInstruction } from '../../src/wire/generated/control.js'
import { QueryProviderInbound, QueryProviderOutbound } from '../../src/wire/generated/query.js'
import { decodeMessage, encodeMessage, wrapMessage } from '../../src/wire/index.js'
import { command, commandResponse } from '../messaging/fixtures.js'
import { queryRequest } from '../messaging/query/fixtures.js'
import { BytesClient } from '../support/bytes-client.js'
import { EventClient } from '../support/event-client.js'
import { StreamClient, streamProperties } from '../support/stream-client.js'

const PACKAGE = '/io.axoniq.axonserver.grpc'
const COMMAND_RESPONSE_FIELD = 4
const clientId = 'secretClient'
const componentName = 'secretComponent'

/** Runs an application that uses every kind of message, until the returned function is called. All its names start with `secret`. */
export function startTenantLoad(address: string, context: string, token: string): () => Promise<void> {
  const client = new BytesClient(address, context, { token })
  const events = new EventClient(address, context, token)
  const open = (method: string) => client.duplex(`${PACKAGE}.${method}/OpenStream`).on('error', () => {})
  const report = reportingProcessor(open('control.PlatformService').resume())
  handleCommands(open('command.CommandService'))
  handleQueries(open('query.QueryService'))
  StreamClient.over(client).open('secretStream', streamProperties({ segments: 2 }))
  let isStopped = false
  const running = (async () => {
    for (let round = 0; !isStopped; round++) {
      report()
      await Promise.allSettled([
        events.append(`order-${round}`, 0, 5),
        ...['secretCommand', 'secretUnhandled'].map(name =>
          client.unary(`${PACKAGE}.command.CommandService/Dispatch`, command({ name, clientId }))
        ),
        client
          .serverStream(
            `${PACKAGE}.query.QueryService/Query`,
            queryRequest({ id: `q${round}`, query: 'secretQuery' })
          )
          .toArray()
      ])
      await sleep(100)
    }
  })()
  return async () => {
    isStopped = true
    await running
    client.close()
    events.close()
  }
}

type Duplex = ReturnType<BytesClient['duplex']>

/** Returns a function that reports an event processor whose slowest segment is at token 2, and has an error. */
function reportingProcessor(stream: Duplex): () => void {
  const send = (request: PlatformInboundInstruction['request']) =>
    void stream.write(encodeMessage(PlatformInboundInstruction, { request, instructionId: '' }))
  send({ $case: 'register', value: { clientId, componentName, tags: {}, version: '4.6' } })
  const segment = { caughtUp: false, replaying: false, onePartOf: 2 }
  const value = {
    processorName: 'secretProcessor',
    mode: 'Pooled Streaming',
    activeThreads: 2,
    running: true,
    error: false,
    segmentStatus: [
      { ...segment, segmentId: 0, tokenPosition: 4, errorState: '' },
      { ...segment, segmentId: 1, tokenPosition: 2, errorState: 'secretError' }
    ],
    availableThreads: 1,
    tokenStoreIdentifier: 'secretStore',
    isStreamingProcessor: true,
    loadBalancingStrategyName: ''
  }
  return () => send({ $case: 'eventProcessorInfo', value })
}

function handleCommands(stream: Duplex): void {
  const send = (request: CommandProviderOutbound['request']) =>
    stream.write(encodeMessage(CommandProviderOutbound, { request, instructionId: '' }))
  send({
    $case: 'subscribe',
    value: { messageId: '', command: 'secretCommand', componentName, clientId, loadFactor: 100 }
  })
  send({ $case: 'flowControl', value: { clientId, permits: 100_000 } })
  stream.on('data', message => {
    const { request } = decodeMessage(CommandProviderInbound, message)
    if (request?.$case === 'command')
      stream.write(wrapMessage(COMMAND_RESPONSE_FIELD, commandResponse(request.value.messageIdentifier)))
  })
}

function handleQueries(stream: Duplex): void {
  const send = (request: QueryProviderOutbound['request']) =>
    stream.write(encodeMessage(QueryProviderOutbound, { request, instructionId: '' }))
  send({
    $case: 'subscribe',
    value: { messageId: '', query: 'secretQuery', resultName: '', componentName, clientId }
  })
  send({ $case: 'flowControl', value: { clientId, permits: 100_000 } })
  stream.on('data', message => {
    const { request } = decodeMessage(QueryProviderInbound, message)
    if (request?.$case === 'query')
      send({ $case: 'queryComplete', value: { messageId: '', requestId: request.value.messageIdentifier } })
  })
}
