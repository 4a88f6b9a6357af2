import type { Group } from './group.js'
import { storesLog } from './membership.js'
import { proposeFact } from './membership-update.js'

/**
 * The rules of apply change with an entry. The leader proposes it once every member has reported that it knows the new rules, so
 * that members do not decide differently during a rolling update.
 */
export function agreeOnRules(group: Group): void {
  const { membership, machine, self } = group
  const { rules = 1, members } = membership
  let known = machine.rulesMax ?? 1
  for (const member of members) {
    if (member.id !== self && storesLog(member)) {
      known = Math.min(known, group.peers.reportOf(member.id)?.rules ?? 1)
    }
  }
  if (known <= rules || !proposeFact(group, { rules: known })) return
  // Every new group agrees on its first rules, which says nothing about earlier versions.
  if (membership.rules === undefined) return
  group.logger.info(
    { group: group.id, rules: known },
    'the members now apply entries by newer rules, so earlier versions of Myelin cannot be members any more'
  )
}
