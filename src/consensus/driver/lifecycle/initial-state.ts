import {
  type LogStorage,
  REJOIN_ADVICE,
  REPLACE_NODE_ADVICE,
  StorageCorruptionError
} from '../../../storage/index.js'
import {
  EMPTY_CONF_STATE,
  EMPTY_HARD_STATE,
  type Entry,
  type HardState,
  type Index
} from '../../core/index.js'
import type { GroupPosition, Membership } from '../../ports.js'
import { LogHistory, nextDigest } from '../history/log-history.js'
import { entryMemoryBytes } from '../log/entry-tail.js'
import type { LogCache } from '../log/log-cache.js'
import {
  createBootstrapEntries,
  findMemberId,
  hasSingleMember,
  isConfChange,
  isEmptyConf,
  singleNodeMembership,
  withCommitGate
} from '../members/membership.js'
import type { Limits } from '../options.js'

/** The state from which a group starts. */
export interface InitialState {
  readonly position: GroupPosition
  readonly membership: Membership
  readonly hardState: HardState
  /** For a new group: the configuration entries that add its initial members. They are not in the log yet. */
  readonly bootstrapEntries: readonly Entry[]
  /** The entries after `position`, if they all fit in the cache. Their cache space stays reserved until the group starts. */
  readonly cachedEntries: readonly Entry[]
  /** The configuration entries that follow `position` in the log. */
  readonly confEntries: readonly Entry[]
  /** The history of the entire log. */
  readonly history: LogHistory
}

export interface InitialStateDeps {
  /** This node's name. */
  readonly node: string
  readonly log: LogStorage
  readonly cache: Pick<LogCache, 'reserve' | 'release'>
  readonly limits: Limits
}

/**
 * Loads a group's initial state from its checkpoint position and its log, or bootstraps the group if both are empty. Throws
 * `StorageCorruptionError` if the log has lost committed entries or the hard state.
 */
export async function loadInitialState(
  group: number,
  position: GroupPosition,
  deps: InitialStateDeps,
  recentDigestsMax = 0
): Promise<InitialState> {
  const { log, node } = deps
  if (position.index === 0 && log.lastIndex(group) === 0) {
    const bootstrapped = newGroup(group, position, deps)
    return { ...bootstrapped, history: new LogHistory(withDigest(bootstrapped.position), recentDigestsMax) }
  }
  const history = new LogHistory(withDigest(position), recentDigestsMax)
  const scan = await scanLog(group, position.index, history, deps).catch((error: unknown) => {
    deps.cache.release(group)
    throw error
  })
  const membership = membershipAt(position, scan.confEntries, node)
  const stored = log.hardState(group) ?? EMPTY_HARD_STATE
  checkNothingLost(group, position, { membership, stored, last: log.lastIndex(group) })
  return {
    position,
    membership,
    hardState: { ...stored, term: Math.max(stored.term, position.term) },
    bootstrapEntries: [],
    cachedEntries: scan.cachedEntries,
    confEntries: scan.confEntries,
    history
  }
}

/**
 * Starts a digest chain if the position has no digest. This happens with an empty log, or a checkpoint that was rebuilt from event files.
 * Only a single-member group may start a chain mid-log, because several members could pick different indexes.
 */
function withDigest(position: GroupPosition): GroupPosition {
  const { index, digest, membership } = position
  const isAlone = membership === undefined || hasSingleMember(membership)
  return index === 0 || (digest === undefined && isAlone) ? { ...position, digest: 0 } : position
}

/** Creates the state of a group with an empty log. This node either is an initial member, or waits for a leader to add it. */
function newGroup(
  group: number,
  position: GroupPosition,
  { log, node }: InitialStateDeps
): Omit<InitialState, 'history'> {
  const membership = withCommitGate(position.membership ?? singleNodeMembership(node))
  const stored = log.hardState(group) ?? EMPTY_HARD_STATE
  const bootstrapEntries = isEmptyConf(membership.conf) ? [] : createBootstrapEntries(membership)
  const last = bootstrapEntries.at(-1)
  if (last === undefined) {
    return { position, membership, hardState: stored, bootstrapEntries, cachedEntries: [], confEntries: [] }
  }
  const { index, term } = last
  return {
    position: {
      ...position,
      index,
      term,
      digest: bootstrapEntries.reduce(nextDigest, 0),
      stateDigest: { since: 0, value: 0 }
    },
    membership,
    hardState: { term: Math.max(term, stored.term), vote: stored.vote, commit: index },
    bootstrapEntries,
    cachedEntries: [],
    confEntries: []
  }
}

/** Returns the membership at a position. If the bootstrap entries are still to be replayed, the configuration starts out empty. */
function membershipAt(
  { index, membership }: GroupPosition,
  confEntries: readonly Entry[],
  node: string
): Membership {
  if (index > 0 || confEntries[0]?.index !== 1)
    return withCommitGate(membership ?? singleNodeMembership(node))
  const self = membership?.self ?? findMemberId(confEntries, node) ?? 1
  return { self, conf: EMPTY_CONF_STATE, members: membership?.members ?? [] }
}

/** Throws if this member has lost its vote or entries that it acknowledged. If it voted again, committed entries could be lost. */
function checkNothingLost(
  group: number,
  position: GroupPosition,
  { membership, stored, last }: { membership: Membership; stored: HardState; last: Index }
): void {
  const remedy = `${REJOIN_ADVICE}. ${REPLACE_NODE_ADVICE}`
  if (stored.commit > last) {
    throw new StorageCorruptionError(
      `The log of replication group ${group} ends at index ${last}, before its commit index ${stored.commit}. ${remedy}`
    )
  }
  if (membership.members.length > 1 && stored.term < position.term) {
    throw new StorageCorruptionError(
      `Replication group ${group} has applied entries from term ${position.term}, but its log only reaches term ${stored.term}: the journal was lost. ${remedy}`
    )
  }
}

/**
 * Scans the log above the applied index, collecting configuration entries and extending the history. Caches the entries if they all fit, so
 * that they are not read twice.
 */
async function scanLog(
  group: number,
  applied: Index,
  history: LogHistory,
  deps: InitialStateDeps
): Promise<Pick<InitialState, 'confEntries' | 'cachedEntries'>> {
  const { log, limits, cache } = deps
  const last = log.lastIndex(group)
  const confEntries: Entry[] = []
  let cachedEntries: Entry[] | undefined = []
  for (let next = Math.max(applied + 1, log.firstIndex(group)); next <= last;) {
    const entries = await log.entries(group, next, last, limits.loadBytesMax)
    if (entries.length === 0) break
    history.extend(entries)
    for (const entry of entries) {
      if (cachedEntries !== undefined && cache.reserve(group, entryMemoryBytes(entry)))
        cachedEntries.push(entry)
      else if (cachedEntries !== undefined) {
        cachedEntries = undefined
        cache.release(group)
      }
      if (isConfChange(entry)) confEntries.push(entry)
    }
    next += entries.length
  }
  return { confEntries, cachedEntries: cachedEntries ?? [] }
}
