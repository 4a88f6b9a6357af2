import { join } from 'node:path'
import type { GroupPosition, StateSink, StateSource, StateTransfer } from '../../../consensus/index.js'
import { Mutex, type Timer } from '../../../kernel/index.js'
import { type SegmentSummary, segmentFileName } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { Checkpointer } from '../../core/checkpointer.js'
import type { ContextState } from '../../core/context-state.js'
import { alternateKeySpace, initialKeySpace } from '../../core/state/keys.js'
import type { ContextCheckpoint } from '../../core/state-schema.js'
import type { PinnedContext } from '../backup/pinned-state.js'
import { ContextStateSink, type StagedTransfer } from './context-state-sink.js'
import { ContextStateSource } from './context-state-source.js'
import { decodeManifest } from './manifest.js'
import { nextStagingNumber, removeStagingDirectories, stagingDirectoryName } from './segment-install.js'
import { SegmentStaging } from './segment-staging.js'
import { StateStaging } from './state-staging.js'

/** The running context whose state is sent or replaced. */
export interface TransferableContext {
  readonly group: number
  readonly state: ContextState
  /** Resolves when the keys of the previous state have been deleted. */
  purged(): Promise<void>
  /** Atomically replaces this node's state with the received state. */
  install(position: GroupPosition, checkpoint: ContextCheckpoint): Promise<void>
}

export interface ContextTransferOptions {
  readonly checkpointer: Checkpointer
  /** Deletes all keys in a key space. */
  readonly purge: (keySpace: number) => Promise<void>
}

const SOURCES_MAX = 4
/** A state is small if its events total at most this many bytes. Transfers of small states do not queue behind large transfers. */
const SMALL_BYTES_MAX = 4 * 1024 * 1024
/** How long the staged data of an interrupted transfer is kept for the next attempt. */
const STAGING_RETENTION_MS = 10 * 60_000

/** Sends a context's state to peers, and receives it from a peer. */
export class ContextTransfer implements StateTransfer {
  #openSources = 0
  #staging: StagedTransfer | undefined
  #sink: ContextStateSink | undefined
  /** Resumes retention. An incoming transfer pauses retention, because it may reuse local files that would otherwise be removed. */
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

  /** Enables transfers. They depend on checkpoints, so call this only after the context has been registered with the checkpointer. */
  enable(): void {
    this.#isReady = true
  }

  get isRunning(): boolean {
    return this.#openSources > 0 || this.#sink !== undefined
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
    if (this.#openSources >= SOURCES_MAX)
      throw new ServerError(
        'AXONIQ-1900',
        `The state of ${this.#name} is already being sent to ${SOURCES_MAX} peers; try again later`
      )
    this.#openSources++
    try {
      await checkpointer.advanceTo(this.context.group, atLeast)
      return await checkpointer.runExclusive(
        () => new ContextStateSource(this.context.state.options, this.pin(atLeast), () => this.#openSources--)
      )
    } catch (error) {
      this.#openSources--
      throw error
    }
  }

  /** Describes the latest checkpoint. Throws AXONIQ-7000 unless it includes log index `atLeast`. Call inside `runExclusive`. */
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
      keySpace = initialKeySpace(contextId),
      installed: _,
      ...checkpoint
    } = newest.payload as ContextCheckpoint
    const { retention, integrity } = state.segments
    const segments = this.#segmentsAt(checkpoint.segments, state.features.firstToken(checkpoint)).map(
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
    return {
      group,
      position: newest.position,
      checkpoint,
      keySpace,
      featureVersion: state.featureVersion,
      segments,
      indexFiles: state
        .indexFiles(checkpoint.segments.nextToken)
        .map(file => ({ ...file, path: join(directory, file.name) })),
      hold: () => retention.hold()
    }
  }

  isSmall(manifest?: Buffer): boolean {
    const segments =
      manifest === undefined ? this.context.state.segments.summaries() : decodeManifest(manifest).segments
    return segments.reduce((sum, { fileLength }) => sum + fileLength, 0) <= SMALL_BYTES_MAX
  }

  async openSink({ needsProof = false } = {}): Promise<StateSink> {
    this.#assertReady()
    this.#assertNoSink()
    const staging = await this.#openStaging()
    const sink = new ContextStateSink({
      current: this.context.state,
      staging,
      needsProof,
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
      throw new ServerError('AXONIQ-1900', `${this.#name} is already receiving a state transfer from a peer`)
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

  async #openStaging(): Promise<StagedTransfer> {
    this.#discardTimer?.cancel()
    await this.context.purged()
    await this.#discards.idle()
    if (this.#staging !== undefined) return this.#staging
    const { state, group } = this.context
    const newest = this.options.checkpointer.newest(group)?.payload as ContextCheckpoint | undefined
    const incoming = stagingDirectoryName(nextStagingNumber(newest?.installed))
    const { store, schema } = state.options
    this.#staging = {
      segments: new SegmentStaging({ ...state.options, incoming }),
      state: new StateStaging(store, schema.keyKinds, alternateKeySpace(state.keySpace), this.options.purge)
    }
    return this.#staging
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
      this.#staging = undefined
      return
    }
    if (this.#closed) return
    const { clock, log } = this.context.state.options
    const warn = (error: unknown) =>
      log.warn(
        { context: this.#name, error },
        'failed to remove the data of an interrupted transfer; will retry at the next startup'
      )
    this.#discardTimer = clock.after(STAGING_RETENTION_MS, () => {
      this.#discards.run(() => this.#discard()).catch(warn)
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
