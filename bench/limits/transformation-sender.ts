import { parentPort, workerData } from 'node:worker_threads'
import { readEmbeddedMessage, withEmbeddedMessage, wrapMessage } from '../../src/wire/index.js'
import { TransformationClient } from '../../test/support/transformation-client.js'

// A worker that replaces every tenth event for each transformation id that it receives. It runs in its own thread, so that it does not
// delay the measuring client.
const { address, events } = workerData as { address: string; events: number }
const client = new TransformationClient(address)
const everyTenth: Buffer[] = []
await client.read(events, (message, token) => {
  if (token % 10 === 0) everyTenth.push(Buffer.from(readEmbeddedMessage(message, 2)!))
})
let payloadBytes = 100
parentPort!.on('message', async (id: string) => {
  const payload = wrapMessage(3, Buffer.alloc(payloadBytes++))
  const replacements = everyTenth.map((event, sequence) => ({
    sequence,
    token: sequence * 10,
    event: withEmbeddedMessage(event, 6, payload)
  }))
  parentPort!.postMessage(await client.replace(id, replacements))
})
parentPort!.postMessage('ready')
