// The entry point of an eraser process. It serves one request at a time, and exits when its IPC channel to the node closes.

import { createClient, MyelinError } from '../../../src/client/index.js'
import { EraseRequest, EraseResponse } from '../../../src/wire/generated/erasure.js'
import { decodeMessage, encodeMessage, isErrorCode, ServerError } from '../../../src/wire/index.js'
import { eraseDeclared } from './erase-request.js'
import type { FromEraser, ToEraser } from './erasers.js'
import { RelayChannel } from './relay.js'

const send = (message: FromEraser) => process.send!(message)
const channel = new RelayChannel(send)
const hold = (bytes: number) => send({ kind: 'hold', bytes })

async function erase(request: Buffer): Promise<FromEraser> {
  const client = createClient(channel, { name: 'erase', causation: false, tracing: false })
  const ended = new AbortController()
  const { signal } = ended
  try {
    const response = await eraseDeclared(decodeMessage(EraseRequest, request), { client, hold, signal })
    return { kind: 'done', response: encodeMessage(EraseResponse, response) }
  } catch (error) {
    const code = error instanceof ServerError || error instanceof MyelinError ? error.code : ''
    return { kind: 'failed', error: error as Error, code: isErrorCode(code) ? code : undefined }
  } finally {
    // When one of several concurrent steps fails, the others go on. The node would relay their calls to the context of the next request.
    ended.abort()
    await client.close()
  }
}

process.on('message', (message: ToEraser) => {
  if (message.kind === 'erase') void erase(message.request).then(send)
  else channel.receive(message)
})
