import { ADMIN_CONTEXT, ADMIN_GROUP, BackedUpMetadata } from '../../../../src/cluster/index.js'
import type {
  EventStore,
  FindEarlierKeys,
  GroupCheckpoint,
  PinnedState,
  Sequencer
} from '../../../../src/eventstore/index.js'
import { type Clock, sleep } from '../../../../src/kernel/index.js'
import { ServerError } from '../../../../src/wire/index.js'
import type { BackupGap } from '../gaps.js'

/** Cluster metadata and contexts of a node at one checkpoint. */
export interface PinnedNodeState {
  readonly owner: string
  readonly admin: GroupCheckpoint
  /** Keeps the checkpoint readable. The caller must close it. */
  readonly pinned: PinnedState
  /** The pinned contexts, by group. */
  readonly contexts: ReadonlyMap<
    number,
    { readonly name: string; readonly directory: string; readonly readers: readonly string[] }
  >
  /** The contexts, including `_admin`, whose data is missing or may be stale. Each context has at most one entry. */
  readonly gaps: readonly BackupGap[]
}

export interface NodeStateOptions {
  readonly eventStore: EventStore
  readonly sequencer: Sequencer
  readonly clock: Clock
}

/** The applied index of each group at the time its read barrier passed, or undefined if the barrier failed. */
type ReadIndexes = Map<number, number | undefined>

const READERS_MAX = 100
const ATTEMPTS_MAX = 6
const RETRY_MS = 400
/** Two checkpoints may be needed, because the first may have started before the read barriers passed. */
const CHECKPOINTS_MAX = 2

/**
 * Takes a checkpoint and pins it for reading. Throws AXONIQ-7000 if the node is not in a cluster. A group is current only if the checkpoint
 * covers a read index that was obtained during this call (Raft dissertation §6.4). Any other group is recorded as a gap, but is still saved
 * if possible, because a backup matters most when the cluster is degraded.
 */
export async function pinNodeState(
  options: NodeStateOptions,
  signal: AbortSignal,
  findEarlier: FindEarlierKeys
): Promise<PinnedNodeState> {
  const { eventStore, clock } = options
  const readIndexes: ReadIndexes = new Map()
  for (let attempt = 1; ; attempt++) {
    await awaitBarriers(options, readIndexes)
    await writeCheckpoint(eventStore, readIndexes)
    const { state, mayImprove } = await eventStore.checkpointer.runExclusive(() =>
      pinNewest(eventStore, readIndexes, findEarlier)
    )
    if (!mayImprove || attempt === ATTEMPTS_MAX) return state
    await state.pinned.close()
    await sleep(clock, RETRY_MS, signal)
  }
}

/** Returns the `owner` that a backup of this node would have, or undefined if the node has no metadata yet. */
export function currentOwner({ checkpointer }: EventStore): string | undefined {
  const admin = checkpointer.newest(ADMIN_GROUP)
  return admin && ownerOf(new BackedUpMetadata(admin))
}

/** Like `currentOwner`, but first catches up if the node has only just joined. Throws AXONIQ-7000 if it is in no cluster. */
export async function requireOwner({ eventStore, sequencer }: NodeStateOptions): Promise<string> {
  const read = async () => {
    await eventStore.checkpointer.advanceTo(ADMIN_GROUP, sequencer.applied(ADMIN_GROUP).index)
    const admin = eventStore.checkpointer.newest(ADMIN_GROUP)
    return admin && new BackedUpMetadata(admin)
  }
  let saved = await read()
  if (saved?.state.cluster === undefined || saved.member === undefined) {
    await Promise.allSettled([Promise.try(() => sequencer.readBarrier?.(ADMIN_GROUP))])
    saved = await read()
  }
  if (saved?.state.cluster === undefined) throw noClusterError()
  return ownerOf(saved)
}

function noClusterError(): ServerError {
  return new ServerError('AXONIQ-7000', 'This node is not in a cluster, so it has nothing to back up')
}

function ownerOf({ state, member }: BackedUpMetadata): string {
  return `${state.cluster}/${member}`
}

/** Runs a read barrier in each open group that is not yet in `indexes`, and records the resulting read index. */
async function awaitBarriers({ eventStore, sequencer }: NodeStateOptions, indexes: ReadIndexes) {
  const groups = [ADMIN_GROUP, ...eventStore.stores().map(({ options }) => options.group)]
  const barriers = groups
    .filter(group => !indexes.has(group))
    .map(async group => {
      indexes.set(group, undefined)
      await sequencer.readBarrier?.(group)
      indexes.set(group, sequencer.applied(group).index)
    })
  await Promise.allSettled(barriers)
}

/**
 * Writes up to `CHECKPOINTS_MAX` checkpoints, until one covers all read indexes. A group whose read barrier failed never counts as covered.
 * It therefore forces a new checkpoint, which saves everything that the group has applied.
 */
async function writeCheckpoint({ checkpointer }: EventStore, indexes: ReadIndexes): Promise<void> {
  const isReached = ([group, index = Number.POSITIVE_INFINITY]: [number, number | undefined]) =>
    (checkpointer.newest(group)?.position.index ?? 0) >= index
  for (let i = 0; i < CHECKPOINTS_MAX && ![...indexes].every(isReached); i++) await checkpointer.run()
}

/** Pins the newest checkpoint. `mayImprove` is true if a retry may help: a context was still opening, or the checkpoint was too old. */
function pinNewest(
  eventStore: EventStore,
  indexes: ReadIndexes,
  findEarlier: FindEarlierKeys
): { state: PinnedNodeState; mayImprove: boolean } {
  const admin = eventStore.checkpointer.newest(ADMIN_GROUP)
  const saved = admin && new BackedUpMetadata(admin)
  if (admin === undefined || saved?.state.cluster === undefined) throw noClusterError()
  const stored = new Map(saved.storedContexts.map(context => [context.group, context]))
  const gaps: BackupGap[] = saved.state.contexts
    .filter(({ group }) => !stored.has(group))
    .map(({ name }) => ({ context: name, cause: 'notStored' }))
  const { corruptContexts } = eventStore
  let mayImprove = false
  const pinned = eventStore.pin(
    [...stored.values()],
    ({ name }, detail) => {
      gaps.push({ context: name, cause: 'unavailable', detail })
      mayImprove ||= !corruptContexts.has(name)
    },
    findEarlier
  )
  for (const { group, position } of [{ group: ADMIN_GROUP, ...admin }, ...pinned.contexts]) {
    const index = indexes.get(group)
    if (index !== undefined && position.index >= index) continue
    const context = stored.get(group)?.name ?? ADMIN_CONTEXT
    gaps.push({ context, cause: index === undefined ? 'unconfirmed' : 'noCheckpoint' })
    mayImprove ||= index !== undefined || !indexes.has(group)
  }
  const contexts = new Map(
    pinned.contexts.map(({ group }) => {
      const { name, directory } = stored.get(group)!
      const readers = new Set(eventStore.find({ name, group })?.readers.map(({ reader }) => reader))
      return [group, { name, directory, readers: [...readers].slice(0, READERS_MAX) }]
    })
  )
  return { state: { owner: ownerOf(saved), admin, pinned, contexts, gaps }, mayImprove }
}
