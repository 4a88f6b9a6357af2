import type { Consensus, GroupPosition, OpenedGroup } from '../../consensus/index.js'
import type { ContextCheckpoint, EventStore } from '../../eventstore/index.js'
import { type Logger, reasonOf } from '../../kernel/index.js'
import { StorageCorruptionError } from '../../storage/index.js'
import { isOfLostJournal, ownIdAt } from '../metadata/admin-checkpoint.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import { asOnlyMember, isOwnMember } from '../metadata/positions.js'
import { FOUNDER, type MetadataState, type RecoveryOrder, storesEvents } from '../metadata/records.js'

export interface SurvivorOptions {
  /** Name of this node. */
  readonly node: string
  readonly groups: readonly number[]
  readonly checkpointer: EventStore['checkpointer']
  readonly consensus: Pick<Consensus, 'forceSingleMember' | 'recoveredLog'>
  readonly log: Logger
}

/** A start does not know the tokens of its contexts yet. */
export type SurvivorOrder = Omit<RecoveryOrder, 'contexts'> & Partial<RecoveryOrder>

const START = { index: 0, term: 0 }

/**
 * After the majority of a cluster is lost for good, its groups go on with this node alone, and with the data that it has. `lostCluster`
 * must be the name of that cluster. `renameCluster` then gives it a new name, so that the property has no effect a second time. False:
 * nothing was done.
 */
export async function continueAlone(lostCluster: string, options: SurvivorOptions): Promise<boolean> {
  const { groups, checkpointer, consensus, log } = options
  const admin = checkpointer.newest(ADMIN_GROUP)
  const { cluster } = (admin?.payload ?? {}) as Partial<MetadataState>
  if (cluster !== lostCluster) {
    if (cluster?.startsWith(lostCluster))
      throw new Error(
        `myelin.cluster.continue-alone has only the beginning of the cluster's name. Set it to the whole name: ${cluster}`
      )
    log.info(
      { cluster, lostCluster },
      'myelin.cluster.continue-alone names another cluster than that of this node, and has no effect'
    )
    return false
  }
  const isJournalLost = consensus.recoveredLog.isLost(ADMIN_GROUP, admin!.position)
  // Without a journal `_admin` comes last, so that a start after a crash finds the loss again.
  const ordered = isJournalLost ? [...groups].sort((a, b) => b - a) : groups
  for (const group of ordered) {
    const position = checkpointer.newest(group)?.position ?? START
    const hasLog = !isJournalLost && !isOfLostJournal(position, ownIdAt(admin!.position))
    const hasState = position.index > 0 || isOwnMember(position)
    const surviving =
      !hasLog && hasState ? surviveWithoutLog(group, options) : consensus.forceSingleMember(group, position)
    await surviving.catch((error: unknown) => {
      // A context that is corrupt, or has no events here yet, must not keep the others from going on.
      if (group === ADMIN_GROUP || !(error instanceof StorageCorruptionError)) throw error
      log.error(
        { group, reason: reasonOf(error) },
        'this node has no usable copy of a context. Keep the directories of the other nodes, which may have its only events (docs/recovery.md). Purging the context begins it anew, without events'
      )
    })
  }
  return true
}

export async function renameCluster(
  admin: AdminGroup,
  {
    cluster,
    node,
    checkpointer,
    order
  }: { cluster: string; order: SurvivorOrder } & Pick<SurvivorOptions, 'node' | 'checkpointer'>,
  log: Logger
): Promise<void> {
  const { ownId } = admin
  const before = admin.metadata.contexts.map(({ name }) => name)
  const undesired = undesiredReplicas(admin, checkpointer)
  const copies = undesired.length > 0 && { copies: Object.fromEntries(undesired) }
  if (ownId !== undefined)
    await admin.propose({
      kind: 'continueAlone',
      cluster,
      member: ownId,
      node,
      ...copies,
      recovery: { contexts: checkpointedTokens(admin, checkpointer), ...order }
    })
  log.warn(
    { cluster, by: order.by },
    'this node goes on by itself: what only other nodes had is lost, and none of them can come back with its data'
  )
  const contexts = before.filter(name => admin.metadata.find(name) === undefined)
  if (contexts.length > 0)
    log.warn(
      { contexts },
      'only other nodes have the events of these contexts: keep their directories (docs/operations.md)'
    )
}

/** The logs of a running node, as a start would find them. */
export function foundLogs(
  { contexts }: AdminGroup['metadata'],
  { eventStore, consensus }: { eventStore: EventStore; consensus: Pick<Consensus, 'groups' | 'recoveredLog'> }
): OpenedGroup[] {
  const { refused, checkpointer, integrity } = eventStore
  // A replica with a corrupt log is not opened again, so no repair would learn of its corrupt event files.
  const repairable = new Set(integrity.corrupt.map(({ group }) => group))
  const corruptions = new Map(
    contexts
      .filter(({ name, group }) => refused.has(name) && !repairable.has(group))
      .map(({ name, group }) => [group, refused.get(name)!])
  )
  const groups = new Set([...consensus.groups(), ...checkpointer.positions().keys(), ...corruptions.keys()])
  return [...groups].map(group => ({
    group,
    lastIndex: consensus.recoveredLog.lastIndex(group),
    ...(corruptions.has(group) && { corruption: corruptions.get(group)! })
  }))
}

/** At a start the contexts are not open yet, so only their checkpoints tell what is certainly here. */
function checkpointedTokens(
  { metadata }: AdminGroup,
  checkpointer: EventStore['checkpointer']
): RecoveryOrder['contexts'] {
  return metadata.contexts.map(({ name, group }) => {
    const payload = checkpointer.newest(group)?.payload as Partial<ContextCheckpoint> | undefined
    return { name, lastToken: (payload?.segments?.nextToken ?? 0) - 1 }
  })
}

/** Contexts that this node was to give up, and still stores. They must stay, because these may be the last copies now. */
function undesiredReplicas(
  { metadata }: AdminGroup,
  checkpointer: EventStore['checkpointer']
): [group: number, member: number][] {
  return metadata.contexts.flatMap(record => {
    const id = ownIdAt(checkpointer.newest(record.group)?.position)
    if (id === undefined || checkpointer.isBeingRemoved(record.group)) return []
    const isDesired = metadata.membersOf(record).some(member => member.id === id && storesEvents(member.role))
    return isDesired ? [] : [[record.group, id]]
  })
}

/** The checkpoint gets this node as its only member. The start then takes later events from the files, as on a single node. */
function surviveWithoutLog(group: number, { node, checkpointer }: SurvivorOptions): Promise<void> {
  const { position, payload } = checkpointer.newest(group)!
  const alone = asOnlyMember(position as GroupPosition, { id: ownIdAt(position) ?? FOUNDER, node })
  return checkpointer.put(group, { position: alone, payload }, [])
}
