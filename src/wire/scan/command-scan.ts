import { FieldReader } from './field-reader.js'
import { PROCESSING_KEYS, scanProcessingInstruction } from './instruction-scan.js'
import { type MetaDataText, scanMetaData } from './meta-data-scan.js'
import { checkEmbedded, META_DATA_ENTRY, SERIALIZED_OBJECT } from './shape.js'

/** command.proto, `Command`. */
const TAGS = {
  messageIdentifier: 10,
  name: 18,
  payload: 34,
  metaData: 42,
  processingInstruction: 50,
  clientId: 58,
  componentName: 66
}
/** command.proto, `CommandResponse`. */
const RESPONSE_TAGS = { errorCode: 18, errorMessage: 26, requestIdentifier: 58 }

export interface CommandHead {
  readonly messageIdentifier: string
  readonly name: string
  /** Text of the first ROUTING_KEY instruction, '' if that is not text; the message id when there is none. */
  readonly routingKey: string
  readonly priority: number
  readonly clientId: string
  readonly componentName: string
}

/** Throws if a handler could not decode the command: a client that receives such a command loses its stream. */
export function scanCommand(command: Buffer): CommandHead {
  const reader = new FieldReader(command)
  let messageIdentifier = ''
  let name = ''
  let routingKey: string | undefined
  let priority: number | undefined
  let clientId = ''
  let componentName = ''
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    switch (tag) {
      case TAGS.messageIdentifier:
        messageIdentifier = reader.string()
        break
      case TAGS.name:
        name = reader.string()
        break
      case TAGS.processingInstruction: {
        const instruction = scanProcessingInstruction(reader.message())
        if (instruction.key === PROCESSING_KEYS.routingKey) routingKey ??= instruction.text ?? ''
        else if (instruction.key === PROCESSING_KEYS.priority) priority ??= instruction.number ?? 0
        break
      }
      case TAGS.clientId:
        clientId = reader.string()
        break
      case TAGS.componentName:
        componentName = reader.string()
        break
      case TAGS.payload:
        checkEmbedded(reader, SERIALIZED_OBJECT)
        break
      case TAGS.metaData:
        checkEmbedded(reader, META_DATA_ENTRY)
        break
      default:
        reader.skip(tag)
    }
  }
  return {
    messageIdentifier,
    name,
    routingKey: routingKey ?? messageIdentifier,
    priority: priority ?? 0,
    clientId,
    componentName
  }
}

export function scanCommandMetaData(command: Buffer): MetaDataText {
  return scanMetaData(command, TAGS.metaData)
}

export interface CommandResponseHead {
  readonly requestIdentifier: string
  /** An error code or an error message is set. */
  readonly isError: boolean
}

export function scanCommandResponse(response: Buffer): CommandResponseHead {
  const reader = new FieldReader(response)
  let requestIdentifier = ''
  let hasCode = false
  let hasMessage = false
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    switch (tag) {
      case RESPONSE_TAGS.requestIdentifier:
        requestIdentifier = reader.string()
        break
      case RESPONSE_TAGS.errorCode:
        hasCode = reader.bytes() < reader.position
        break
      case RESPONSE_TAGS.errorMessage:
        reader.bytes()
        hasMessage = true
        break
      default:
        reader.skip(tag)
    }
  }
  return { requestIdentifier, isError: hasCode || hasMessage }
}
