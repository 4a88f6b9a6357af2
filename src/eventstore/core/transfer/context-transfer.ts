import { join } from 'node:path'
import type { GroupPosition, StateSink, StateSource, StateTransfer } from '../../../consensus/index.js'
import { type Clock, type Logger, Mutex, type Timer } from '../../../kernel/index.js'
import { type KeyValueStore, type SegmentSummary, segmentFileName } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { PinnedContext } from '../backup/pinned-state.js'
import type { Checkpointer } from '../checkpoint/checkpointer.js'
import type { ContextState } from '../context-state.js'
import { ReturnedSegments } from '../preserved/returned-segments.js'
import { firstKeySpace, otherKeySpace } from '../state/keys.js'
import type { ContextCheckpoint, StateSchema } from '../state-schema.js'
import { ContextSink, type Staging } from './context-sink.js'
import { ContextSource } from './context-source.js'
import { requireContinuation } from './continuation.js'
import { KeySpaceScan } from './key-space-scan.js'
import { decodeManifest, MANIFEST_FORMAT_DEFAULT } from './manifest.js'
import { nextStagingNumber, removeStagingDirectories, stagingDirectoryName } from './segment-install.js'
import { SegmentStaging } from './segment-staging.js'
import { StateStaging } from './state-staging.js'

/** The running context whose state is sent or replaced. */
export interface TransferableContext {
  readonly group: number
  readonly state: ContextState
  /** Resolves when the keys of the previous state have been deleted. */
  purged(): Promise<void>
  /** Atomically replaces this node's state with the received one. */
  install(position: GroupPosition, checkpoint: ContextCheckpoint): Promise<void>
}

export interface ContextTransferOptions {
  readonly store: KeyValueStore
  readonly schema: StateSchema
  readonly checkpointer: Checkpointer
  /** Deletes all keys in a key space. */
  readonly purge: (keySpace: number) => Promise<void>
  readonly clock: Clock
  readonly log: Logger
  /** A transfer is rejected up front if it would leave fewer free bytes than this on the disk. */
  readonly freeBytesMin: number
}

export interface ContextTransferStats {
  openSources: number
  installs: number
  aborts: number
}

const SOURCES_MAX = 4
/** A state with at most this many bytes of events counts as small, and does not queue behind large transfers. */
const SMALL_BYTES_MAX = 4 * 1024 * 1024
/** How long the staged data of an interrupted transfer is kept for the next attempt. */
const STAGING_RETENTION_MS = 10 * 60_000

/** Sends a context's state to peers, and receives it from a peer. */
export class ContextTransfer implements StateTransfer {
  readonly stats: ContextTransferStats = { openSources: 0, installs: 0, aborts: 0 }
  #staging: Staging | undefined
  #sink: ContextSink | undefined
  /** Releases the hold that stops retention from removing the local files that an incoming state was compared with. */
  #releaseOwn = () => {}
  readonly #discards = new Mutex()
  #discardTimer: Timer | undefined
  #installing: Promise<unknown> = Promise.resolve()
  #isInstalling = false
  #isReady = false
  #closed = false

  constructor(
    private readonly context: TransferableContext,
    private readonly options: ContextTransferOptions
  ) {}

  /** Enables transfers. Call it once the context is included in checkpoints, which transfers depend on. */
  enable(): void {
    this.#isReady = true
  }

  get isRunning(): boolean {
    return this.stats.openSources > 0 || this.#sink !== undefined
  }

  /** Removes the leftovers of earlier transfers: the staged data of an interrupted transfer, and the keys of a replaced state. */
  async discardReceived(): Promise<void> {
    this.#discardTimer?.cancel()
    await this.#discards.run(() => this.#discard())
    await this.context.purged()
  }

  async openSource(atLeast = 1): Promise<StateSource> {
    const { checkpointer } = this.options
    this.#assertReady()
    if (this.stats.openSources >= SOURCES_MAX)
      throw new ServerError(
        'AXONIQ-1900',
        `The state of ${this.#name} is already being sent to ${SOURCES_MAX} peers; try again later`
      )
    this.stats.openSources++
    try {
      await checkpointer.advanceTo(this.context.group, atLeast)
      return await checkpointer.runExclusive(() => this.#source(this.pin(atLeast)))
    } catch (error) {
      this.stats.openSources--
      throw error
    }
  }

  /**
   * Describes the latest checkpoint. Throws AXONIQ-7000 unless it includes log index `atLeast`. Must run inside
   * `Checkpointer.runExclusive`.
   */
  pin(atLeast = 1): PinnedContext {
    this.#assertReady()
    const { state, group } = this.context
    const newest = this.options.checkpointer.newest(group)
    if (newest === undefined || newest.position.index < Math.max(atLeast, 1))
      throw new ServerError(
        'AXONIQ-7000',
        `${this.#name} does not have a checkpoint that includes log index ${atLeast} yet`
      )
    const { contextId, directory, suffix } = state.options
    const {
      keySpace = firstKeySpace(contextId),
      installed: _,
      ...checkpoint
    } = newest.payload as ContextCheckpoint
    const { retention, integrity } = state.segments
    const segments = this.#segmentsAt(checkpoint.segments, this.options.schema.firstToken(checkpoint)).map(
      summary => ({
        path: join(directory, segmentFileName(summary.segment, suffix)),
        summary,
        isIntact: () => !integrity.isCorrupt(summary.segment),
        verify: async () => {
          await integrity.check(summary.segment)
          if (!integrity.isCorrupt(summary.segment)) return 'intact' as const
          return (await integrity.awaitRepair(summary.segment)) ? ('repaired' as const) : ('corrupt' as const)
        },
        ...(retention.isOffloaded(summary.segment) && {
          fetch: (from: number) => retention.chunks(summary, from)
        })
      })
    )
    return { group, position: newest.position, checkpoint, keySpace, segments, hold: () => retention.hold() }
  }

  isSmall(manifest?: Buffer): boolean {
    const segments =
      manifest === undefined ? this.context.state.segments.summaries() : decodeManifest(manifest).segments
    return segments.reduce((sum, { fileLength }) => sum + fileLength, 0) <= SMALL_BYTES_MAX
  }

  async openSink(): Promise<StateSink> {
    this.#assertReady()
    this.#assertNoSink()
    const returned = await new ReturnedSegments(this.context.state.options).find()
    const staging = await this.#openStaging(returned?.directory)
    const sink = new ContextSink({
      contextId: this.context.state.options.contextId,
      staging,
      store: this.options.store,
      schema: this.options.schema,
      ownSegments: async () => returned?.segments ?? this.#ownSegments(),
      isOffloaded: segment =>
        returned?.offloaded.has(segment) ?? this.context.state.segments.retention.isOffloaded(segment),
      isCorrupt: segment =>
        returned === undefined && this.context.state.segments.integrity.isCorrupt(segment),
      checkDiskSpace: bytes => this.#checkDiskSpace(bytes),
      requireContinuation: received => this.#requireContinuation(received, staging),
      install: (position, checkpoint) => this.#install(position, checkpoint),
      onEnd: installed => this.#ended(installed)
    })
    this.#assertReady()
    this.#assertNoSink()
    this.#sink = sink
    this.#releaseOwn = this.context.state.segments.retention.hold()
    return sink
  }

  /** Waits for any install or chunk write in progress. The staged data of an unfinished transfer is removed at the next startup. */
  async close(): Promise<void> {
    this.#closed = true
    this.#discardTimer?.cancel()
    await this.#installing
    await this.#sink?.close()
    await this.#discards.idle()
  }

  get #name(): string {
    return `context ${this.context.state.options.name}`
  }

  #assertReady(): void {
    if (this.#isReady && !this.#closed && !this.#isInstalling) return
    throw new ServerError('AXONIQ-1900', `${this.#name} is being opened, closed or replaced; try again`)
  }

  #assertNoSink(): void {
    if (this.#sink !== undefined)
      throw new ServerError('AXONIQ-1900', `${this.#name} is already receiving a state from a peer`)
  }

  #source({ position, checkpoint, keySpace, segments, hold }: PinnedContext): StateSource {
    const { state } = this.context
    const { contextId, store, schema } = state.options
    const scan = new KeySpaceScan(store, schema.keyKinds, keySpace)
    const release = hold()
    return new ContextSource({
      ...state.options,
      pinned: segments,
      position,
      manifest: {
        format: Math.max(MANIFEST_FORMAT_DEFAULT, schema.manifestFormat(checkpoint)),
        contextId,
        segments: segments.map(({ summary }) => summary),
        dropped: segments.filter(({ fetch }) => fetch !== undefined).map(({ summary }) => summary.segment),
        ...schema.savedFeatures(checkpoint)
      },
      scan,
      slots: state.options.cache.limiter,
      onRelease: () => {
        release()
        this.stats.openSources--
      }
    })
  }

  #segmentsAt(at: ContextCheckpoint['segments'], firstToken: number): SegmentSummary[] {
    const { segments } = this.context.state
    const full = segments
      .summaries()
      .filter(({ segment, nextToken }) => segment < at.segment && nextToken > firstToken)
    const isWhole = full.every(({ nextToken }, i) => nextToken === (full[i + 1]?.segment ?? at.segment))
    const begins = full[0]?.segment ?? at.segment
    if (!isWhole || begins > firstToken || at.recordsCrc === undefined)
      throw new ServerError(
        'AXONIQ-9000',
        `An event segment of ${this.#name} is corrupt, so this node cannot send its state to a peer or back it up`
      )
    const { segment, length, nextToken, recordsCrc } = at
    return [...full, { segment, nextToken, dataLength: length, fileLength: length, recordsCrc }]
  }

  async #ownSegments(): Promise<readonly SegmentSummary[]> {
    const { segments } = this.context.state
    const own = segments.summaries()
    await segments.flush()
    return own
  }

  async #requireContinuation(received: readonly SegmentSummary[], staging: Staging): Promise<void> {
    const { options, segments } = this.context.state
    const isOffloaded = (segment: number) => segments.retention.isOffloaded(segment)
    const own = { location: options, segments: await this.#ownSegments(), isOffloaded }
    await requireContinuation(own, received, staging.segments)
  }

  async #openStaging(ownDirectory: string | undefined): Promise<Staging> {
    this.#discardTimer?.cancel()
    await this.context.purged()
    await this.#discards.idle()
    if (this.#staging !== undefined) return this.#staging
    const { state, group } = this.context
    const newest = this.options.checkpointer.newest(group)?.payload as ContextCheckpoint | undefined
    const incoming = stagingDirectoryName(nextStagingNumber(newest?.installed))
    this.#staging = {
      segments: new SegmentStaging({ ...state.options, incoming, ownDirectory }),
      state: new StateStaging(
        this.options.store,
        this.options.schema.keyKinds,
        otherKeySpace(state.keySpace),
        this.options.purge
      )
    }
    return this.#staging
  }

  async #checkDiskSpace(bytes: number): Promise<string | undefined> {
    const { fs, directory } = this.context.state.options
    const free = await fs.freeBytes(join(directory, '..'))
    if (free - bytes >= this.options.freeBytesMin) return undefined
    return `The state from a peer needs ${bytes} more bytes, but the disk that holds ${directory} has only ${free} bytes free, of which ${this.options.freeBytesMin} must stay free (myelin.storage.free-bytes-min). Free up disk space`
  }

  async #install(position: GroupPosition, checkpoint: ContextCheckpoint): Promise<void> {
    if (this.#closed) throw new ServerError('AXONIQ-9500', `${this.#name} is being closed`)
    this.#isInstalling = true
    const installing = this.context.install(position, checkpoint)
    this.#installing = installing.catch(() => {})
    try {
      await installing
    } finally {
      this.#isInstalling = false
    }
  }

  async #ended(installed: boolean): Promise<void> {
    this.#sink = undefined
    this.#releaseOwn()
    if (installed) {
      this.stats.installs++
      this.#staging = undefined
      return
    }
    this.stats.aborts++
    if (!this.#closed)
      this.#discardTimer = this.options.clock.after(STAGING_RETENTION_MS, () => {
        this.#discards
          .run(() => this.#discard())
          .catch(error =>
            this.options.log.warn(
              { context: this.#name, error },
              'failed to remove the data of an interrupted transfer; will retry at the next startup'
            )
          )
      })
  }

  async #discard(): Promise<void> {
    const staging = this.#staging
    if (staging === undefined || this.#sink !== undefined) return
    this.#staging = undefined
    await removeStagingDirectories(this.context.state.options)
    await this.options.purge(staging.state.keySpace)
  }
}
