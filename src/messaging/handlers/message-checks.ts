// A handler receives the messages of all callers on one stream, which breaks if one message is too large or cannot be decoded.
// These checks refuse such a message to its sender.

import {
  messageSchema,
  type ScannedCommand,
  type ScannedQuery,
  scanCommand,
  scanQueryRequest,
  validateMessage
} from '../../wire/index.js'
import { checkName } from '../client-text.js'
import type { MessageFailure } from './error-response.js'

/** The schema of each kind of message that a caller sends. */
export const REQUEST_SCHEMAS = {
  command: messageSchema('command.Command'),
  query: messageSchema('query.QueryRequest'),
  subscription_query: messageSchema('query.SubscriptionQueryRequest')
}

/** Reads the routing fields of a client's `Command`. Throws like `validateMessage` and `checkName`. */
export function readCommand(command: Buffer): ScannedCommand {
  validateMessage(command, REQUEST_SCHEMAS.command)
  const head = scanCommand(command)
  checkNames(head.messageIdentifier, head.name, head)
  return head
}

/** Like `readCommand`, for a `QueryRequest`. */
export function readQuery(request: Buffer): ScannedQuery {
  validateMessage(request, REQUEST_SCHEMAS.query)
  const head = scanQueryRequest(request)
  checkNames(head.messageIdentifier, head.query, head)
  return head
}

/** Applies `checkName` to the id, the name and the sender of a message. */
export function checkNames(
  id: string,
  name: string,
  sender: { clientId: string; componentName: string }
): void {
  checkName('message id', id)
  checkName('message name', name)
  checkName('client id', sender.clientId)
  checkName('component name', sender.componentName)
}

/** Returns the failure (AXONIQ-2001) for a message that would reach its handler with more than `bytesMax` bytes, or else undefined. */
export function oversizeFailure(
  name: string,
  deliveredBytes: number,
  bytesMax: number
): MessageFailure | undefined {
  if (deliveredBytes <= bytesMax) return undefined
  return {
    code: 'AXONIQ-2001',
    message: `${name} would reach its handler with ${deliveredBytes} bytes, including the envelope, but the limit is ${bytesMax}. Send less data, or raise axoniq.axonserver.max-message-size and the limit of the clients.`
  }
}
