import type { LogStorage } from '../../../storage/index.js'
import { Role } from '../../core/index.js'
import type { Group } from '../group/group.js'

/**
 * Starts a group, and resolves once all entries known to be committed are applied.
 *
 * A sole voter campaigns first, because committing an entry in its own term commits all earlier entries. Startup does not wait for that
 * commit if it requires active backups. They may need a state transfer, which this node can only send after startup.
 *
 * A full disk does not delay startup if other voters can serve clients. A state machine with `needsDurableCommit` is an exception: it
 * always replays the log first.
 */
export function startGroup(group: Group, log: LogStorage): Promise<void> {
  const { replica, gate } = group
  const { raft } = replica.core
  const { committed, lastIndex } = raft.log
  // Entries that arrive from now on must not delay startup, because under load there are always more.
  const isFollowing = () => !replica.isSoleVoter && log.lastIndex(group.id) >= lastIndex
  // A sole initial member is not a voter until it has applied its first entry.
  const isAlone = () => {
    const { members, self } = replica.membership
    return replica.isSoleVoter || (members.length === 1 && members[0]!.id === self)
  }
  return new Promise((resolve, reject) => {
    let hasCampaigned = false
    const check = () => {
      // Resolve despite the fork. The node must start so that it can report the fork and serve its other groups.
      if (replica.fork !== undefined) return finish(resolve)
      if (replica.failure !== undefined) return finish(() => reject(replica.failure))
      const wouldRollBack = replica.machine.needsDurableCommit && replica.applied.index < committed
      if (!isAlone() && replica.isStuck && !wouldRollBack) return finish(resolve)
      // Check the core's applied index too. The core does not campaign until it has applied all committed configuration changes.
      if (replica.applied.index < committed || raft.log.applied < committed) return
      if (replica.isSoleVoter && raft.role !== Role.leader && !hasCampaigned) {
        hasCampaigned = true
        replica.withCore(core => core.campaign())
        return
      }
      const isReady = gate.commitsLocally
        ? raft.role === Role.leader && replica.applied.term === raft.term
        : !group.isBusy || isFollowing()
      if (isReady) finish(resolve)
    }
    const finish = (settle: () => void) => {
      unwatch()
      replica.isRunning = replica.failure === undefined
      settle()
    }
    const unwatch = replica.watch(check)
    if (!replica.isSoleVoter) group.writeBootstrapEntries()
    replica.wake()
    check()
  })
}
