import { randomUUID } from 'node:crypto'
import { CommandProviderInbound, CommandResponse } from '../../src/wire/generated/command.js'
import { decodeMessage, encodeMessage, scanCommand, scanEnvelope, wrapMessage } from '../../src/wire/index.js'
import type { BytesClient } from '../../test/support/bytes-client.js'
import { type Load, measure, type Row } from '../measure.js'
import { command, commandPermits, commandSubscription } from '../messages.js'

const SERVICE = '/io.axoniq.axonserver.grpc.command.CommandService'
export const DISPATCH = `${SERVICE}/Dispatch`
export const COMMAND_NAME = 'com.acme.orders.AddItemCommand'

/** Measures commands from dispatch to response. The handler runs in this process, on a separate connection. */
export async function commands(
  client: BytesClient,
  handler: BytesClient,
  load: Omit<Load, 'inFlight'>
): Promise<Row[]> {
  const stop = await handleCommands(handler)
  const rows: Row[] = []
  for (const inFlight of [1, 64, 256])
    rows.push(
      await measure('command', `${inFlight} in flight`, { ...load, inFlight }, () => dispatch(client))
    )
  stop()
  return rows
}

/**
 * Like `commands`, with many clients that each send one command at a time. Commands that do not arrive together cost the server several
 * times as much.
 */
export async function commandsFromManyClients(
  connect: () => BytesClient,
  handler: BytesClient,
  load: Omit<Load, 'inFlight'>
): Promise<Row[]> {
  const stop = await handleCommands(handler)
  const clients = Array.from({ length: 64 }, connect)
  const free = [...clients]
  const row = await measure('command', '64 clients', { ...load, inFlight: clients.length }, async () => {
    const client = free.pop()!
    await dispatch(client)
    free.push(client)
  })
  for (const client of clients) client.close()
  stop()
  return [row]
}

async function dispatch(client: BytesClient): Promise<void> {
  const reply = decodeMessage(CommandResponse, await client.unary(DISPATCH, command(COMMAND_NAME)))
  if (reply.errorCode !== '') throw new Error(reply.errorCode)
}

/** Responds to every command, and replenishes the permits. Resolves with a function that stops the handler. */
export async function handleCommands(client: BytesClient): Promise<() => void> {
  const call = client.duplex(`${SERVICE}/OpenStream`)
  call.on('error', () => {})
  call.write(commandSubscription(COMMAND_NAME))
  call.write(commandPermits(5000))
  let used = 0
  await new Promise<void>(resolve => {
    call.on('data', (message: Buffer) => {
      const envelope = scanEnvelope(message, INSTRUCTION_ID_FIELD)
      if (envelope.field !== COMMAND_FIELD) return resolve()
      const { messageIdentifier } = scanCommand(message.subarray(envelope.start, envelope.end))
      call.write(encodeResponse(messageIdentifier))
      if (++used % 1250 === 0) call.write(commandPermits(1250))
    })
  })
  return () => call.end()
}

const [COMMAND_FIELD, INSTRUCTION_ID_FIELD] = fieldNumbers()

/** Derives the field numbers from the codec, so that they are not duplicated here. */
function fieldNumbers(): [number, number] {
  const value = {
    messageIdentifier: 'x',
    name: '',
    timestamp: 0,
    payload: undefined,
    metaData: {},
    processingInstructions: [],
    clientId: '',
    componentName: ''
  }
  const command = encodeMessage(CommandProviderInbound, {
    instructionId: '',
    request: { $case: 'command', value }
  })
  const id = encodeMessage(CommandProviderInbound, { instructionId: 'x', request: undefined })
  return [command[0]! >> 3, id[0]! >> 3]
}

function encodeResponse(requestIdentifier: string): Buffer {
  const response = encodeMessage(CommandResponse, {
    messageIdentifier: randomUUID(),
    requestIdentifier,
    errorCode: '',
    errorMessage: undefined,
    payload: { type: 'java.lang.String', revision: '', data: Buffer.from('done') },
    metaData: {},
    processingInstructions: []
  })
  return wrapMessage(RESPONSE_FIELD, response)
}

const RESPONSE_FIELD = 4
