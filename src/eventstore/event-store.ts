import type { OpenedGroup } from '../consensus/index.js'
import { token } from '../kernel/index.js'
import {
  CheckpointChain,
  type DroppedRead,
  ReadCache,
  removeSegments,
  type SegmentSummary,
  StorageDamagedError
} from '../storage/index.js'
import { ServerError } from '../wire/index.js'
import { PinnedState } from './backup/pinned-state.js'
import { Checkpointer, type GroupCheckpoint } from './checkpoint/checkpointer.js'
import { ContextDirectories } from './context-directories.js'
import type { ContextCheckpoint } from './context-state.js'
import type { ContextStore } from './context-store.js'
import { DiskGuard } from './disk-guard.js'
import type { ContextDefinition, EventStoreOptions, EventStorePorts } from './event-store-options.js'
import { IndexMemory } from './index/index-memory.js'
import { PARTS } from './parts/all-parts.js'
import { firstTokenOf } from './parts/retention/retention-state.js'
import { preserve } from './preserved/preserve.js'
import { PreservedStores } from './preserved/preserved-stores.js'
import { ReturnedSegments } from './preserved/returned-segments.js'
import { pairWithLog } from './recovery/log-pairing.js'
import { replayOnly } from './recovery/replay-only.js'
import { RunningContext } from './running-context.js'
import { firstKeySpace, KeyKind, otherKeySpace } from './state/keys.js'
import { purgeKeySpaces } from './state/purge.js'
import { sharedTurn } from './state/shared-turn.js'
import { removeIncoming, type SegmentPlace } from './transfer/segment-install.js'

/** All contexts together cache as many of their newest events as so many contexts may. */
const FULL_TAILS_MAX = 16

/** All contexts of this node that store events. */
export class EventStore {
  readonly checkpointer: Checkpointer
  readonly cache: ReadCache
  readonly indexMemory: IndexMemory
  /** Reads dropped segments from other nodes. The cluster sets it before it opens a context. */
  readDropped: ((context: ContextDefinition, read: DroppedRead) => Promise<void>) | undefined
  readonly preserved: PreservedStores
  /** Asks other nodes which file they have of a segment. The cluster sets it too. */
  findCopies: ((context: ContextDefinition, segment: number) => Promise<SegmentSummary[]>) | undefined
  readonly #open = new Map<string, RunningContext>()
  readonly #refused = new Map<string, { readonly group: number; readonly words: string }>()
  readonly #pinned = new Set<PinnedState>()
  readonly #guard: DiskGuard
  readonly #directories: ContextDirectories
  #purging: Promise<void> = Promise.resolve()
  readonly #purge = sharedTurn<number>(
    task => this.#afterPurges(task),
    keySpaces => purgeKeySpaces(this.ports.store, keySpaces)
  )

  constructor(
    private readonly options: EventStoreOptions,
    private readonly ports: EventStorePorts
  ) {
    this.cache = new ReadCache({
      bytesMax: options.readCacheBytesMax,
      tailsBytesMax: FULL_TAILS_MAX * options.tailBytesMax
    })
    this.indexMemory = new IndexMemory(options.index)
    this.checkpointer = new Checkpointer({
      ...ports,
      chain: new CheckpointChain(Buffer.from([KeyKind.checkpoint])),
      intervalMs: options.checkpointIntervalMs,
      replayBytesMax: options.replayBytesMax
    })
    this.#guard = new DiskGuard({
      ...ports,
      directories: [options.directory, ...Object.values(options.otherDirectories)],
      freeBytesMin: options.freeBytesMin
    })
    this.#directories = new ContextDirectories({
      ...options,
      fs: ports.fs,
      usedPaths: options.usedPaths ?? []
    })
    this.preserved = new PreservedStores({
      ...ports,
      directories: this.#directories,
      checkpointer: this.checkpointer,
      suffix: options.suffix
    })
  }

  /** Opens the state of the last checkpoint. Returns the checkpoint of each group. */
  async open(): Promise<ReadonlyMap<number, GroupCheckpoint>> {
    await this.ports.fs.createDirectory(this.options.directory)
    await this.ports.store.open()
    const restored = new Map(await this.checkpointer.restore())
    await this.#guard.start()
    return restored
  }

  /** Opens the log, and checks that it belongs to the state. */
  async openLog(): Promise<readonly OpenedGroup[]> {
    const { sequencer, store, log } = this.ports
    const { otherDirectories } = this.options
    const opened = await sequencer.open(this.checkpointer.positions())
    const { found } = sequencer
    if (found !== undefined) await pairWithLog({ store, found, otherDirectories, log })
    return opened
  }

  /**
   * Opens a context and applies its log entries. A damaged context refuses all calls with the reason, and the others work normally. If a
   * crash interrupted the removal of the context, the removal is finished.
   */
  async openContext(definition: ContextDefinition, damage?: string): Promise<void> {
    if (this.checkpointer.isBeingRemoved(definition.group)) return this.deleteContext(definition)
    if (damage !== undefined) return this.#refuse(definition, damage)
    try {
      this.#open.set(definition.name, await this.#openContext(definition))
    } catch (error) {
      if (!(error instanceof StorageDamagedError)) throw error
      this.#refuse(definition, error.message)
    }
  }

  /** Opens a context that was just created. */
  async createContext(definition: ContextDefinition): Promise<void> {
    await new ReturnedSegments(this.#place(await this.#directories.of(definition.directory))).setAside()
    await this.openContext(definition)
  }

  /** Like `deleteContext`, but all data of the context stays in its directory. After a failure nothing is lost, and it can be repeated. */
  async preserveContext(definition: ContextDefinition): Promise<void> {
    const { checkpointer, ports } = this
    this.#running(definition)?.store.closeStreams()
    await this.closeContext(definition, async () => ports.sequencer.halt?.(definition.group))
    const place = this.#place(await this.#directories.of(definition.directory))
    await preserve(definition, place, { ...ports, checkpointer })
    await this.deleteContext(definition)
  }

  /** Makes an open context a DCB context. Its index of tags is built in the background. Repeating it changes nothing. */
  async convertContext(definition: ContextDefinition): Promise<void> {
    const store = this.#running(definition)?.store
    if (store === undefined) return
    if (!store.options.dcb)
      this.ports.log.info(
        { context: store.name, events: store.lastToken() + 1 },
        'the context becomes a DCB context as soon as its events are indexed by tag'
      )
    store.options.dcb = true
    await store.read(state => state.parts.dcb.indexes.open())
  }

  /**
   * Ends a context's streams, and deletes its log and its data. Event files stay when it is not certain that they belong to the context:
   * when it refuses to work, or never ran on this node. A preserved store always stays.
   */
  async deleteContext(definition: ContextDefinition): Promise<void> {
    const open = this.#running(definition)
    const directory = open?.state.options.directory ?? (await this.#directories.of(definition.directory))
    const hasRun = open !== undefined || this.#hasRun(definition)
    if (open !== undefined) this.#open.delete(definition.name)
    if (this.#isRefused(definition)) this.#refused.delete(definition.name)
    open?.store.closeStreams()
    open?.stop()
    await open?.transfer.close()
    const isPreserved = await this.preserved.staysAfterRemoval(directory, definition)
    const isCertain = hasRun || isPreserved
    // Without this mark, a start after a crash would find a state whose log is lost.
    if (isCertain) await this.checkpointer.beginRemoval(definition.group)
    else this.checkpointer.remove(definition.group)
    this.ports.sequencer.remove(definition.group)
    await open?.close()
    if (isCertain && !isPreserved) await this.#removeFiles(directory)
    if (!isCertain && (await this.#directories.holdsEvents(directory)))
      this.ports.log.warn(
        { context: definition.name, directory },
        'the context is removed, but the event files in its directory stay, because it is not certain that they belong to it: they may be the last copy of other events, so find that out before you delete them by hand'
      )
    await this.#purgeKeys(definition.contextId)
    this.checkpointer.remove(definition.group)
  }

  /** Closes a context and keeps its data, so that it can be opened again. `stopGroup` must end the applying of entries. */
  async closeContext(definition: ContextDefinition, stopGroup: () => Promise<void>): Promise<void> {
    const open = this.#running(definition)
    open?.stop()
    await open?.transfer.close()
    await this.checkpointer.freeze(definition.group)
    await stopGroup()
    if (open !== undefined) this.#open.delete(definition.name)
    await open?.close()
  }

  /** Moves the event files of a closed context to `<its directory>.<label>`, where `deleteContext` leaves them. Returns where they are. */
  async setAside(definition: ContextDefinition, label: string): Promise<string> {
    const directory = await this.#directories.of(definition.directory)
    if (await this.preserved.staysAfterRemoval(directory, definition)) return directory
    const aside = `${directory}.${label}`
    if (!(await this.#directories.holdsEvents(aside))) await this.#writeOutLog(definition)
    await this.#directories.moveEvents(directory, aside)
    await this.#removeFiles(directory)
    return aside
  }

  /** Equal on two nodes whose event files are equal up to this token. A transaction must begin at the token, or the store end there. */
  digest(name: string, upToToken: number): Promise<string> {
    return this.get(name).state.segments.digest(upToToken)
  }

  /** Keeps the newest checkpoint of these contexts readable. Must run between two checkpoints. Throws unless all of them work here. */
  pin(definitions: readonly ContextDefinition[]): PinnedState {
    const contexts = definitions.map(definition => {
      const open = this.#running(definition)
      if (open !== undefined) return open.transfer.pin()
      throw new ServerError(
        'AXONIQ-7000',
        `Context ${definition.name} is damaged on this node, or is being added or removed: see /actuator/health, or use another node`
      )
    })
    const pinned: PinnedState = new PinnedState(this.ports.store, contexts, () => this.#pinned.delete(pinned))
    this.#pinned.add(pinned)
    return pinned
  }

  /** The tokens of a group's newest checkpoint. The segments before `fullBefore` are full and synced. */
  durableRange(group: number): { firstToken: number; fullBefore: number; nextToken: number } {
    const checkpoint = this.checkpointer.newest(group)?.payload as ContextCheckpoint | undefined
    const { segment = 0, nextToken = 0 } = checkpoint?.segments ?? {}
    return { firstToken: firstTokenOf(checkpoint), fullBefore: segment, nextToken }
  }

  /** The store of a context, if it works on this node. */
  find(context: Pick<ContextDefinition, 'name' | 'group'>): ContextStore | undefined {
    return this.#running(context)?.store
  }

  has(name: string): boolean {
    return this.#open.has(name) || this.#refused.has(name)
  }

  /** Returns the store of a context, or throws the error that its clients get. */
  get(name: string): ContextStore {
    const open = this.#open.get(name)
    if (open !== undefined) return open.store
    const refusal = this.#refused.get(name)
    if (refusal !== undefined) throw new ServerError('AXONIQ-9000', refusal.words)
    throw new ServerError('AXONIQ-6000', `Context ${name} has no event store on this node`)
  }

  /** A token that the context has certainly reached: the next one of this node's copy, or 0 without a copy. */
  knownHead(name: string): number {
    return this.#open.get(name)?.state.segments.nextToken ?? 0
  }

  /** Open contexts by name. */
  stores(): ContextStore[] {
    return [...this.#open.values()].map(open => open.store).sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  /** Contexts that refuse to work, and why. */
  get refused(): ReadonlyMap<string, string> {
    return new Map([...this.#refused].map(([name, { words }]) => [name, words]))
  }

  get writesRefused(): string | undefined {
    return this.#guard.refusal
  }

  /** Ends all streams, so that clients connect to other nodes. Appends are accepted until another node leads. */
  endStreams(): void {
    for (const { store } of this.#open.values()) store.endStreams()
  }

  /** Finishes running operations, writes a last checkpoint, and closes all stores. */
  async close(): Promise<void> {
    this.#guard.stop()
    for (const context of this.#open.values()) context.stop()
    for (const { transfer } of this.#open.values()) await transfer.close()
    await this.checkpointer.stop()
    await this.checkpointer.run()
    await this.ports.sequencer.close()
    for (const context of this.#open.values()) await context.close()
    await this.#purging
    await this.ports.store.close()
  }

  /** The newest events may be only in the log. The files of a damaged context stay as they are. */
  async #writeOutLog(definition: ContextDefinition): Promise<void> {
    const { group } = definition
    const { found } = this.ports.sequencer
    if (found === undefined || this.#isRefused(definition) || this.checkpointer.isBeingRemoved(group)) return
    if (found.lastIndex(group) <= (this.checkpointer.newest(group)?.position.index ?? 0)) return
    try {
      const context = await this.#openContext(definition, { ...this.ports, sequencer: replayOnly(found) })
      const { segments } = context.state
      await segments.sync(segments.checkpointPosition()).finally(() => context.close())
    } catch (error) {
      if (!(error instanceof StorageDamagedError)) throw error
    }
  }

  async #openContext(definition: ContextDefinition, ports = this.ports): Promise<RunningContext> {
    const options = {
      definition,
      ...(await this.#directories.inspect(definition.directory)),
      store: this.options,
      ports,
      cache: this.cache,
      indexMemory: this.indexMemory,
      checkpointer: this.checkpointer,
      readDropped: this.readDropped?.bind(undefined, definition),
      findCopies: async (segment: number) => this.findCopies?.(definition, segment) ?? [],
      isCopying: () =>
        this.#pinned.size > 0 || [...this.#open.values()].some(({ transfer }) => transfer.isRunning),
      refuseWrites: () => this.#guard.refusal,
      purge: (keySpace: number) => this.#purge(keySpace),
      onDamaged: (words: string) => {
        this.#open.get(definition.name)?.stop()
        this.#open.delete(definition.name)
        this.#refuse(definition, words)
      }
    }
    if (options.hasOtherFiles) await this.preserved.restoreLog(options.directory, definition)
    return RunningContext.open(options, this.checkpointer.newest(definition.group))
  }

  /** Compares the group too: when an old context is removed, a newer one may already have its name. */
  #running({ name, group }: Pick<ContextDefinition, 'name' | 'group'>): RunningContext | undefined {
    const open = this.#open.get(name)
    return open?.group === group ? open : undefined
  }

  #isRefused({ name, group }: ContextDefinition): boolean {
    return this.#refused.get(name)?.group === group
  }

  #hasRun(definition: ContextDefinition): boolean {
    if (this.#isRefused(definition)) return false
    const { group } = definition
    const { found } = this.ports.sequencer
    return this.checkpointer.newest(group) !== undefined || found === undefined || found.lastIndex(group) > 0
  }

  /** Removes only the files of a context. When the directory holds other files, they and the directory stay. */
  async #removeFiles(directory: string): Promise<void> {
    const place = this.#place(directory)
    await new ReturnedSegments(place).remove()
    await removeIncoming(place)
    for (const part of PARTS) await part.removeFiles?.(place)
    await removeSegments(place, { kind: 'ordered' })
  }

  #place(directory: string): SegmentPlace {
    return { fs: this.ports.fs, directory, suffix: this.options.suffix }
  }

  #refuse(definition: ContextDefinition, words: string): void {
    this.#refused.set(definition.name, { group: definition.group, words })
    this.ports.log.error(
      { context: definition.name, reason: words },
      'the context refuses all calls, because its data is damaged'
    )
  }

  #afterPurges(task: () => Promise<void>): Promise<void> {
    const purging = this.#purging.then(task)
    this.#purging = purging.catch(() => {})
    return purging
  }

  /** Context ids are never reused. So keys that a crash leaves behind take disk space, but are never read. */
  async #purgeKeys(contextId: number): Promise<void> {
    const keySpace = firstKeySpace(contextId)
    await this.#purge(keySpace)
    await this.#purge(otherKeySpace(keySpace))
  }
}

export const EventStoreToken = token<EventStore>('eventstore/EventStore@1')
