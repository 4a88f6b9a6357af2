import { FieldReader } from './field-reader.js'
import { PROCESSING_KEYS, scanProcessingInstruction } from './instruction-scan.js'
import { type MetaDataText, scanMetaData } from './meta-data-scan.js'

/** Tags that `Command` (command.proto) and `QueryRequest` (query.proto) have in common. */
const TAGS = { messageIdentifier: 10, name: 18, metaData: 42 }
/** The remaining tags differ, because only a query has a response type. */
const COMMAND_TAGS = { processingInstruction: 50, clientId: 58, componentName: 66 }
const QUERY_TAGS = { processingInstruction: 58, clientId: 66, componentName: 74 }

/** The fields of a `Command` that the server needs for routing. */
export interface ScannedCommand {
  readonly messageIdentifier: string
  readonly name: string
  /** The value of the first ROUTING_KEY instruction, or '' if that value is not a string. Defaults to the message ID. */
  readonly routingKey: string
  readonly priority: number
  readonly clientId: string
  readonly componentName: string
}

/** The fields of a `QueryRequest` that the server needs for routing. */
export interface ScannedQuery {
  readonly messageIdentifier: string
  readonly query: string
  /** The requested timeout, or undefined if the request sets none. */
  readonly timeoutMs: number | undefined
  readonly clientSupportsStreaming: boolean
  readonly priority: number
  readonly clientId: string
  readonly componentName: string
}

/** Reads the routing fields of a `Command`, and skips the others. A command from a client must pass `validateMessage` first. */
export function scanCommand(command: Buffer): ScannedCommand {
  const fields = new RequestFields(command, COMMAND_TAGS)
  return {
    messageIdentifier: fields.messageIdentifier,
    name: fields.name,
    routingKey: fields.routingKey ?? fields.messageIdentifier,
    priority: fields.priority ?? 0,
    clientId: fields.clientId,
    componentName: fields.componentName
  }
}

/** Reads the routing fields of a `QueryRequest`. See `scanCommand`. */
export function scanQueryRequest(request: Buffer): ScannedQuery {
  const fields = new RequestFields(request, QUERY_TAGS)
  return {
    messageIdentifier: fields.messageIdentifier,
    query: fields.name,
    timeoutMs: fields.timeoutMs,
    clientSupportsStreaming: fields.clientSupportsStreaming ?? false,
    priority: fields.priority ?? 0,
    clientId: fields.clientId,
    componentName: fields.componentName
  }
}

/** Reads the metadata of a `Command` or a `QueryRequest`, like `scanMetaData`. */
export function scanRequestMetaData(request: Buffer, binaryAs?: 'latin1'): MetaDataText {
  return scanMetaData(request, TAGS.metaData, binaryAs)
}

class RequestFields {
  messageIdentifier = ''
  name = ''
  clientId = ''
  componentName = ''
  routingKey: string | undefined
  priority: number | undefined
  timeoutMs: number | undefined
  clientSupportsStreaming: boolean | undefined

  constructor(request: Buffer, tags: typeof QUERY_TAGS) {
    const reader = new FieldReader(request)
    for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
      if (tag === TAGS.messageIdentifier) this.messageIdentifier = reader.string()
      else if (tag === TAGS.name) this.name = reader.recurringString()
      else if (tag === tags.processingInstruction) this.readInstruction(reader.message())
      else if (tag === tags.clientId) this.clientId = reader.recurringString()
      else if (tag === tags.componentName) this.componentName = reader.recurringString()
      else reader.skip(tag)
    }
  }

  /** The first instruction with a given key wins. A value of the wrong type is read as the zero value of the expected type. */
  private readInstruction(reader: FieldReader): void {
    const { key, text, number, boolean } = scanProcessingInstruction(reader)
    if (key === PROCESSING_KEYS.routingKey) this.routingKey ??= text ?? ''
    else if (key === PROCESSING_KEYS.priority) this.priority ??= number ?? 0
    else if (key === PROCESSING_KEYS.timeout) this.timeoutMs ??= number ?? 0
    else if (key === PROCESSING_KEYS.clientSupportsStreaming)
      this.clientSupportsStreaming ??= boolean ?? false
  }
}
