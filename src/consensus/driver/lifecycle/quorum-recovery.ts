import { StorageCorruptionError } from '../../../storage/index.js'
import {
  type ConfChangeStep,
  ConfChangeType,
  type ConfState,
  confStateAfter,
  decodeConfChange,
  EMPTY_HARD_STATE,
  type Entry,
  EntryKind,
  encodeConfChange,
  LEAVE_JOINT,
  type MemberId,
  Transition
} from '../../core/index.js'
import type { GroupPosition, Member } from '../../ports.js'
import { decodeMemberTable, encodeMemberTable } from '../members/membership.js'
import { type InitialStateDeps, loadInitialState } from './initial-state.js'

/**
 * Recovers from permanent quorum loss by making this node the group's only member, like etcd's `--force-new-cluster`. Must run before the
 * group starts. It appends entries that remove all other members, and marks the whole log as committed. Entries that never reached this
 * node are lost. The ids of the removed members are permanently banned. So are the ids in `excluded`, which need not appear in this log.
 */
export async function forceSingleMember(
  { group, position, excluded }: { group: number; position: GroupPosition; excluded: readonly MemberId[] },
  deps: InitialStateDeps
): Promise<void> {
  const { log } = deps
  const { membership, confEntries, hardState } = await loadInitialState(group, position, deps)
  deps.cache.release(group)
  const last = log.lastIndex(group)
  if (last === 0)
    throw new StorageCorruptionError(
      `The log of replication group ${group} is not on this node, so this node cannot become the group's only member`
    )
  const changes = confEntries.map(({ data }) => decodeConfChange(data))
  const tables = changes.flatMap(({ context: bytes }) => decodeMemberTable(bytes) ?? [])
  const { self } = membership
  const known = tables.at(-1)?.members ?? membership.members
  // This member may be missing from the membership, if it inherited its state from an earlier member on the same node.
  const own: Member = { id: self, node: deps.node, role: 'PRIMARY', priority: 0 }
  const members = known.some(({ id }) => id === self) ? known : [...known, own]
  const removed = [...(tables.at(-1)?.removed ?? membership.removed ?? []), ...excluded]
  const conf = changes.reduce((state, change) => confStateAfter(state, change), membership.conf)
  const term = Math.max(hardState.term, (log.hardState(group) ?? EMPTY_HARD_STATE).term) + 1
  const entries = stepsToSingleMember(conf, self).map(
    (step, i): Entry => ({
      index: last + 1 + i,
      term,
      kind: EntryKind.confChange,
      data: step === undefined ? encodeConfChange(LEAVE_JOINT) : encodeStep(step, self, { members, removed })
    })
  )
  await log.append([{ group, entries, hardState: { term, vote: 0, commit: last + entries.length } }])
}

/** Returns the steps that remove the other members one at a time, without joint consensus. `undefined` stands for `LEAVE_JOINT`. */
function stepsToSingleMember(conf: ConfState, self: MemberId): (ConfChangeStep | undefined)[] {
  const isJoint = conf.outgoing.length > 0
  const others = new Set([...conf.voters, ...conf.learners, ...conf.learnersNext].filter(id => id !== self))
  return [
    ...(isJoint ? [undefined] : []),
    ...(conf.voters.includes(self) ? [] : [{ type: ConfChangeType.addVoter, memberId: self }]),
    ...[...others].map(memberId => ({ type: ConfChangeType.removeNode, memberId }))
  ]
}

function encodeStep(
  step: ConfChangeStep,
  self: MemberId,
  { members, removed }: { members: readonly Member[]; removed: readonly MemberId[] }
): Buffer {
  const own = members.filter(({ id }) => id === self).map(member => ({ ...member, role: 'PRIMARY' as const }))
  const others = members.map(({ id }) => id).filter(id => id !== self)
  const context = encodeMemberTable({ members: own, removed: [...new Set([...removed, ...others])] })
  return encodeConfChange({ transition: Transition.auto, changes: [step], context })
}
