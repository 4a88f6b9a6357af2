import assert from 'node:assert'
import { dirname } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { GroupPosition, StateSink } from '../../../consensus/index.js'
import { InFlightTracker } from '../../../kernel/index.js'
import {
  ForkedStateError,
  findTransactionHeader,
  IncomparableStateError,
  isSameSegment,
  OfflineSegments,
  type SegmentDirectory,
  type SegmentSummary,
  StorageCorruptionError,
  type TransactionHeader
} from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { ContextState } from '../../core/context-state.js'
import type { ContextOptions } from '../../core/event-store-options.js'
import { SegmentManifest } from '../../core/state/segment-manifest.js'
import type { ContextCheckpoint } from '../../core/state-schema.js'
import { decodeChunk } from './chunks.js'
import { decodeManifest, encodeInventory, type TransferManifest } from './manifest.js'
import type { SegmentStaging } from './segment-staging.js'
import type { StateStaging } from './state-staging.js'

/** The data received so far, which is not visible to readers yet. After an interrupted transfer, the data is kept for the next attempt. */
export interface StagedTransfer {
  readonly segments: SegmentStaging
  readonly state: StateStaging
}

export interface ContextStateSinkOptions {
  /** The current state, which the received state will replace. */
  readonly current: ContextState
  readonly staging: StagedTransfer
  /** Whether the logs could not be compared, so that only the events can show that the received state continues the current one. */
  readonly needsProof: boolean
  readonly install: (position: GroupPosition, checkpoint: ContextCheckpoint) => Promise<void>
  readonly onEnd: (installed: boolean) => Promise<void>
}

/** Receives a context's state from a peer. */
export class ContextStateSink implements StateSink {
  #manifest: TransferManifest | undefined
  #state: 'open' | 'committing' | 'ended' = 'open'
  readonly #running = new InFlightTracker()
  #isClosing = false

  constructor(private readonly options: ContextStateSinkOptions) {}

  begin(bytes: Buffer): Promise<Buffer> {
    return this.#running.track(this.#begin(bytes))
  }

  write(bytes: Buffer): Promise<void> {
    return this.#running.track(this.#write(bytes))
  }

  commit(position: GroupPosition): Promise<void> {
    return this.#running.track(this.#commit(position))
  }

  async abort(): Promise<void> {
    if (this.#state === 'open') await this.#running.track(this.#end(false))
  }

  /** Like `abort`, but first waits for in-flight calls, which could otherwise create files or keys after the context has been removed. */
  async close(): Promise<void> {
    this.#isClosing = true
    await this.#running.idle()
    await this.abort()
  }

  async #begin(bytes: Buffer): Promise<Buffer> {
    this.#assertOpen()
    const manifest = decodeManifest(bytes)
    const { current, staging } = this.options
    const { contextId } = current.options
    if (manifest.contextId !== contextId) {
      const what = `A peer offered the state of context ${manifest.contextId}, but context ${contextId} was expected`
      throw new ServerError('AXONIQ-2200', what)
    }
    const { retention, integrity } = current.segments
    const isOffloaded = (segment: number) => retention.isOffloaded(segment)
    const all = await this.#flushedSegments()
    const own = all.filter(
      mine =>
        !integrity.isCorrupt(mine.segment) &&
        (!isOffloaded(mine.segment) || manifest.segments.some(offered => isSameSegment(mine, offered)))
    )
    const mayGiveUpFiles = this.#mayGiveUpFiles
    const isReplaceable = (segment: number) => mayGiveUpFiles && !integrity.isCorrupt(segment)
    const stubs = chooseStubs(manifest, all, { isOffloaded, isReplaceable })
    const missing = manifest.segments.reduce(
      (sum, { segment, fileLength }) => (stubs.has(segment) ? sum : sum + fileLength),
      0
    )
    const stubbed = manifest.segments.filter(({ segment }) => stubs.has(segment))
    const known = own
      .filter(mine => !stubbed.some(stub => overlap(mine, stub)))
      .reduce((sum, { dataLength }) => sum + dataLength, 0)
    await requireDiskSpace(current.options, Math.max(0, missing - known))
    const segments = await staging.segments.begin(manifest.segments, own, stubs)
    const ranges = await staging.state.begin()
    this.#assertOpen()
    this.#manifest = manifest
    return encodeInventory({ segments, ranges })
  }

  async #write(bytes: Buffer): Promise<void> {
    this.#assertOpen()
    assert(this.#manifest !== undefined, 'a transfer must start with its manifest')
    const chunk = decodeChunk(bytes)
    if (chunk.kind === 'segment') await this.options.staging.segments.write(chunk)
    else await this.options.staging.state.write(chunk)
  }

  async #commit(position: GroupPosition): Promise<void> {
    this.#assertOpen()
    const { current, staging } = this.options
    const { segments, state } = staging
    if (this.#manifest === undefined || !segments.complete || !state.complete)
      throw new ServerError('AXONIQ-2200', 'The state received from a peer is incomplete')
    this.#state = 'committing'
    const active = this.#manifest.segments.at(-1)!
    const { segment, dataLength: length, nextToken, recordsCrc } = active
    try {
      const comparison = await compareHistories(current, await this.#flushedSegments(), segments)
      if (comparison === 'unknown' && this.options.needsProof)
        throw new IncomparableStateError("The leader's state cannot be compared with this node's events")
      const sealed = this.#manifest.segments.slice(0, -1)
      await SegmentManifest.create(current.options.store, state.keySpace, sealed)
      await this.options.install(position, {
        segments: { segment, length, nextToken, recordsCrc },
        ...current.features.savedFeatures(this.#manifest),
        keySpace: state.keySpace,
        installed: await segments.seal()
      })
    } catch (error) {
      this.#state = 'open'
      throw error
    }
    await this.#end(true)
  }

  /**
   * Whether stubs may take the place of this replica's intact files, which then go to the quarantine. A primary allows that, because a
   * quorum must not depend on a SECONDARY. The exception is one without a comparable log, which needs the leader's events as proof.
   */
  get #mayGiveUpFiles(): boolean {
    const { sequencer, group } = this.options.current.options
    const { members = [], self } = sequencer.applied(group).membership ?? {}
    return !this.options.needsProof && members.some(({ id, role }) => id === self && role === 'PRIMARY')
  }

  async #flushedSegments(): Promise<readonly SegmentSummary[]> {
    const { segments } = this.options.current
    const own = segments.summaries()
    await segments.flush()
    return own
  }

  async #end(installed: boolean): Promise<void> {
    this.#state = 'ended'
    await this.options.staging.segments.close()
    await this.options.onEnd(installed)
  }

  #assertOpen(): void {
    if (this.#state !== 'open' || this.#isClosing)
      throw new ServerError('AXONIQ-9500', 'The state transfer to this node has already ended')
  }
}

/**
 * Returns the first tokens of the offered segments that this node accepts as stubs. If this node must store the full segments, it fetches
 * them later. A stub is rejected if it overlaps a local sealed file, or if it ends within the local active segment, which can happen when
 * the nodes have different segment boundaries. Neither applies if `isReplaceable` returns true for the local file.
 */
function chooseStubs(
  manifest: TransferManifest,
  own: readonly SegmentSummary[],
  { isOffloaded, isReplaceable }: Record<'isOffloaded' | 'isReplaceable', (segment: number) => boolean>
): Set<number> {
  const { segment: active = 0, nextToken: end = 0 } = own.at(-1) ?? {}
  const ownStubs = new Map(
    own.filter(({ segment }) => isOffloaded(segment)).map(stub => [stub.segment, stub])
  )
  const full = own.slice(0, -1).filter(({ segment }) => !isOffloaded(segment) && !isReplaceable(segment))
  const theirs = new Set(manifest.dropped)
  const isAcceptable = (offered: SegmentSummary) => {
    const stub = ownStubs.get(offered.segment)
    // Leave an identical stub alone, because this node may be fetching its segment right now.
    if (stub !== undefined && isSameSegment(stub, offered)) return false
    if (offered.nextToken > active && offered.nextToken <= end && !isReplaceable(active)) return false
    return !full.some(mine => overlap(mine, offered))
  }
  return new Set(
    manifest.segments
      .filter(offered => theirs.has(offered.segment) && isAcceptable(offered))
      .map(({ segment }) => segment)
  )
}

function overlap(a: SegmentSummary, b: SegmentSummary): boolean {
  return a.segment < b.nextToken && a.nextToken > b.segment
}

async function requireDiskSpace(
  { fs, directory, freeBytesMin }: ContextOptions,
  bytes: number
): Promise<void> {
  const free = await fs.freeBytes(dirname(directory))
  if (free - bytes >= freeBytesMin) return
  throw new ServerError(
    'AXONIQ-9100',
    `The state from a peer needs ${bytes} more bytes, but the disk that holds ${directory} has only ${free} bytes free, of which ${freeBytesMin} must stay free (myelin.storage.free-bytes-min). Free up disk space`
  )
}

/**
 * Throws a `ForkedStateError` unless the received segments contain this replica's last transaction, with the same tokens, log index, term
 * and time. These fields do not depend on segment sizes or transformations. Usually no file has to be read, because the staged segment
 * started as a copy of this replica's own file.
 *
 * Resolves with `unknown` if there is nothing to compare: retention has removed the transaction on either side, or this replica's file is corrupt.
 */
async function compareHistories(
  { options, segments }: ContextState,
  flushed: readonly SegmentSummary[],
  staging: SegmentStaging
): Promise<'same' | 'unknown'> {
  const last = flushed.findLast(({ dataLength }) => dataLength > 0)
  if (last === undefined) return 'same'
  const token = last.nextToken - 1
  const { nextToken } = staging.offered.at(-1)!
  if (token >= nextToken)
    throw new ForkedStateError(
      `This node has ${token + 1} events, but the leader's state has only ${nextToken}`
    )
  if (staging.containsSegment(last)) return 'same'
  if (segments.retention.isOffloaded(last.segment)) return 'unknown'
  const theirs = await staging.stampAt(token)
  const mine = theirs && (await readLastStamp(options, last))
  if (mine === undefined) return 'unknown'
  if (isDeepStrictEqual(mine, theirs)) return 'same'
  throw new ForkedStateError(`The leader's state and this node have different events at token ${token}`)
}

async function readLastStamp(
  location: SegmentDirectory,
  last: SegmentSummary
): Promise<TransactionHeader | undefined> {
  try {
    return await findTransactionHeader(last.nextToken - 1, visit =>
      new OfflineSegments(location).scan(last, visit)
    )
  } catch (error) {
    if (error instanceof StorageCorruptionError) return undefined
    throw error
  }
}
