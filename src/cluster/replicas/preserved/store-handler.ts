import { BACKUP_CONTEXT_ID, type ContextStore, pluginsOfCheckpoint } from '../../../eventstore/index.js'
import {
  findTransactionHeader,
  OfflineSegments,
  readTransactionHeader,
  StorageCorruptionError
} from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { ClusterDeps } from '../../metadata/cluster-deps.js'
import type {
  PreservedStoreRequest,
  PreservedStoreResponse,
  TransactionLookupRequest,
  TransactionLookupResponse
} from '../../rpc/protocol.js'

export interface PreservedStoreHandlerOptions extends ClusterDeps {
  /** Returns whether this node has applied the deletion of the context with this id, and has finished preserving its replica. */
  readonly hasPreserved: (contextId: number) => boolean
}

/** Responds to queries about this node's stores. Peers use the responses to decide whether a preserved store can start a context. */
export class PreservedStoreHandler {
  constructor(private readonly options: PreservedStoreHandlerOptions) {}

  /** Describes this node's preserved or restored store with this name. Rejects with AXONIQ-2107 while the context is being deleted. */
  async store({ name, contextId }: PreservedStoreRequest): Promise<PreservedStoreResponse> {
    const { eventStore, hasPreserved } = this.options
    const isFromBackup = contextId === BACKUP_CONTEXT_ID
    if (!isFromBackup && !hasPreserved(contextId))
      throw new ServerError('AXONIQ-2107', `Context ${name} is still being deleted`)
    const replica = await eventStore.detached.find(name, isFromBackup ? 'restored' : 'preserved')
    if (replica === undefined) return {}
    try {
      const { contextId, dcb, logEnd, checkpoint } = await eventStore.detachedReader.manifest(replica)
      const plugins = isFromBackup ? pluginsOfCheckpoint(checkpoint) : undefined
      const source = isFromBackup ? replica.source : undefined
      return { store: { contextId, dcb, logEnd, ...(plugins && { plugins }), ...(source && { source }) } }
    } catch (error) {
      if (!(error instanceof StorageCorruptionError)) throw error
      throw new ServerError(
        'AXONIQ-9000',
        `${error.message}. Move ${replica.directory} out of the event storage`
      )
    }
  }

  /** Returns the replica's next token. If the replica has the event at `token`, also returns the stamp that identifies its transaction. */
  async history({ name, group, token }: TransactionLookupRequest): Promise<TransactionLookupResponse> {
    const { eventStore, sequencer } = this.options
    await sequencer.readBarrier?.(group)
    return eventStore.get(name).read(state => lookUpTransaction(state, token))
  }
}

async function lookUpTransaction(
  { segments, options }: ContextStore['state'],
  token: number
): Promise<TransactionLookupResponse> {
  const { firstToken, nextToken } = segments
  if (token < firstToken || token >= nextToken) return { nextToken }
  const active = segments.summaries().at(-1)!
  await segments.flush()
  const stamp = await findTransactionHeader(token, visit =>
    token >= active.segment
      ? new OfflineSegments(options).scan(active, visit)
      : segments.scan(segments.segmentOf(token).firstToken, visit)
  ).catch(async (error: unknown) => {
    // Retention has deleted the event during the scan.
    if (token < segments.firstToken) return undefined
    // If the record is corrupt, fall back to its header. Failing here could cause a deadlock: the caller could not rejoin, but the repair
    // or --accept-loss may need the caller to take part.
    if (!(error instanceof StorageCorruptionError)) throw error
    const found = await readTransactionHeader(segments.integrity.source, segments.segmentOf(token), token)
    if (found === undefined) throw new ServerError('AXONIQ-9000', error.message, { cause: error })
    return found
  })
  return { nextToken, stamp }
}
