import { FieldReader } from './field-reader.js'
import { PROCESSING_KEYS, scanProcessingInstruction } from './instruction-scan.js'
import { type MetaDataText, scanMetaData } from './meta-data-scan.js'
import { checkEmbedded, META_DATA_ENTRY, SERIALIZED_OBJECT } from './shape.js'

/** query.proto, `QueryRequest`. */
const TAGS = {
  messageIdentifier: 10,
  query: 18,
  payload: 34,
  metaData: 42,
  responseType: 50,
  processingInstruction: 58,
  clientId: 66,
  componentName: 74
}

export interface QueryRequestHead {
  readonly messageIdentifier: string
  readonly query: string
  /** Undefined when the request sets none. */
  readonly timeoutMs: number | undefined
  readonly clientSupportsStreaming: boolean
  readonly priority: number
  /** Undefined when the request sets none; -1 is "as many as there are". */
  readonly numberOfResults: number | undefined
  readonly clientId: string
  readonly componentName: string
}

/** As strict as `scanCommand`, for the same reason. */
export function scanQueryRequest(request: Buffer): QueryRequestHead {
  const reader = new FieldReader(request)
  let messageIdentifier = ''
  let query = ''
  let clientId = ''
  let componentName = ''
  const instructions = new QueryInstructions()
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    switch (tag) {
      case TAGS.messageIdentifier:
        messageIdentifier = reader.string()
        break
      case TAGS.query:
        query = reader.string()
        break
      case TAGS.processingInstruction:
        instructions.add(reader.message())
        break
      case TAGS.clientId:
        clientId = reader.string()
        break
      case TAGS.componentName:
        componentName = reader.string()
        break
      case TAGS.payload:
      case TAGS.responseType:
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
    query,
    timeoutMs: instructions.timeoutMs,
    clientSupportsStreaming: instructions.clientSupportsStreaming ?? false,
    priority: instructions.priority ?? 0,
    numberOfResults: instructions.numberOfResults,
    clientId,
    componentName
  }
}

export function scanQueryMetaData(request: Buffer): MetaDataText {
  return scanMetaData(request, TAGS.metaData)
}

/** Of several instructions with one key, the first counts; a value of another kind than expected counts as zero. */
class QueryInstructions {
  timeoutMs: number | undefined
  clientSupportsStreaming: boolean | undefined
  priority: number | undefined
  numberOfResults: number | undefined

  add(reader: FieldReader): void {
    const { key, number, boolean } = scanProcessingInstruction(reader)
    switch (key) {
      case PROCESSING_KEYS.priority:
        this.priority ??= number ?? 0
        break
      case PROCESSING_KEYS.timeout:
        this.timeoutMs ??= number ?? 0
        break
      case PROCESSING_KEYS.numberOfResults:
        this.numberOfResults ??= number ?? 0
        break
      case PROCESSING_KEYS.clientSupportsStreaming:
        this.clientSupportsStreaming ??= boolean ?? false
        break
    }
  }
}
