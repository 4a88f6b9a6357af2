import { ADMIN_CONTEXT, ADMIN_GROUP, SavedCluster } from '../../../src/cluster/index.js'
import {
  type EventStore,
  firstTokenOf,
  type GroupCheckpoint,
  type PinnedState,
  type Sequencer
} from '../../../src/eventstore/index.js'
import { ServerError } from '../../../src/wire/index.js'

/** Configuration and contexts of a node at one checkpoint. */
export interface NodeState {
  readonly owner: string
  readonly admin: GroupCheckpoint
  /** The caller closes it. */
  readonly pinned: PinnedState
  /** By group. */
  readonly contexts: ReadonlyMap<
    number,
    { readonly name: string; readonly directory: string; readonly readers: readonly string[] }
  >
  /** What the state lacks, or may lack. */
  readonly warnings: readonly string[]
}

const READERS_MAX = 100

/** Takes a checkpoint with everything that any node has confirmed by now, and keeps it readable. Throws AXONIQ-7000 if that is not possible. */
export async function pinNodeState(eventStore: EventStore, sequencer: Sequencer): Promise<NodeState> {
  const { checkpointer } = eventStore
  const unsure = await catchUp(sequencer, [{ name: ADMIN_CONTEXT, group: ADMIN_GROUP }])
  const open = eventStore.stores().map(({ options }) => options)
  unsure.push(...(await catchUp(sequencer, open)))
  const applied = [ADMIN_GROUP, ...open.map(({ group }) => group)].map(
    group => [group, sequencer.applied(group).index] as const
  )
  for (const [group, index] of applied) {
    await checkpointer.reach(group, index)
    if ((checkpointer.newest(group)?.position.index ?? 0) < index)
      throw new ServerError(
        'AXONIQ-7000',
        'The node cannot write a checkpoint now: its disk is full, or contexts are being changed'
      )
  }
  return checkpointer.between(() => pinNewest(eventStore, unsure))
}

/** Returns the names of the groups whose leader did not answer. They are saved anyway: a cluster in trouble needs its backup most. */
async function catchUp(
  sequencer: Sequencer,
  groups: readonly { name: string; group: number }[]
): Promise<string[]> {
  const results = await Promise.allSettled(groups.map(async ({ group }) => sequencer.readBarrier?.(group)))
  return groups.filter((_, i) => results[i]!.status === 'rejected').map(({ name }) => name)
}

function pinNewest(eventStore: EventStore, unsure: readonly string[]): NodeState {
  const admin = eventStore.checkpointer.newest(ADMIN_GROUP)
  const saved = admin && new SavedCluster(admin)
  if (admin === undefined || saved?.state.cluster === undefined)
    throw new ServerError('AXONIQ-7000', 'This node is in no cluster, so it has nothing to back up')
  const stored = saved.storedContexts
  const absent = saved.state.contexts.filter(context => !stored.includes(context)).map(({ name }) => name)
  const warnings: string[] = []
  if (absent.length > 0)
    warnings.push(
      `The node does not store ${absent.join(', ')}: these contexts need the backup of another node.`
    )
  if (unsure.length > 0)
    warnings.push(
      `The node could not catch up with a leader of ${unsure.join(', ')}: other nodes may have had newer data.`
    )
  const readersOf = (name: string) =>
    [...new Set(eventStore.get(name).readers.map(({ reader }) => reader))].slice(0, READERS_MAX)
  const pinned = eventStore.pin(stored)
  for (const [i, { checkpoint }] of pinned.contexts.entries()) {
    const firstToken = firstTokenOf(checkpoint)
    if (firstToken > 0)
      warnings.push(
        `The first event of ${stored[i]!.name} is ${firstToken}: retention has deleted the earlier ones.`
      )
  }
  return {
    owner: `${saved.state.cluster}/${saved.member}`,
    admin,
    pinned,
    contexts: new Map(
      stored.map(({ group, name, directory }) => [group, { name, directory, readers: readersOf(name) }])
    ),
    warnings
  }
}
