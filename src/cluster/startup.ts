import type { GroupFoundInLog, GroupPosition } from '../consensus/index.js'
import { ServerError } from '../wire/index.js'
import type { ClusterComponents, ClusterOptions } from './components.js'
import { checkpointClusterId } from './metadata/admin-group.js'
import { ADMIN_GROUP } from './metadata/names.js'
import {
  assignNewClusterId,
  describeGroupsInLog,
  forceSingleNodeCluster,
  type PartialRecoveryDecision
} from './recovery/survivor.js'

export interface ClusterStartupOptions extends ClusterOptions {
  readonly components: ClusterComponents
  /** Finishes leaving the cluster. */
  readonly leave: () => Promise<void>
  /** Called once the metadata is loaded and the replicas are open. */
  readonly opened: () => void
}

/** Opens a node's Raft groups in a safe order, at startup and again during quorum-loss recovery. */
export class ClusterStartup {
  constructor(private readonly options: ClusterStartupOptions) {}

  /** Recovers the node's state from disk: first the metadata, then every local replica. */
  async open(): Promise<void> {
    const { eventStore, markers, continueAlone: configuredCluster, clock } = this.options
    const cluster = checkpointClusterId((await eventStore.open()).get(ADMIN_GROUP))
    const isInterrupted = cluster !== undefined && (await markers.has('continuing', cluster))
    const by = isInterrupted ? 'a command that was interrupted' : 'myelin.cluster.continue-alone'
    await this.#openGroups(await eventStore.openLog(), isInterrupted ? cluster : configuredCluster, {
      by,
      atMs: clock.now()
    })
  }

  /**
   * Closes all groups and reopens them as if the node had been started with `myelin.cluster.continue-alone`. After a crash, a marker file
   * makes the next startup resume the recovery.
   */
  async reopenAlone(decision: PartialRecoveryDecision): Promise<void> {
    const { eventStore, consensus, markers, randomId, exit } = this.options
    const { admin, topology, fence, rejoiner, local } = this.options.components
    const { checkpointer } = eventStore
    const lostCluster = admin.metadata.cluster!
    await checkpointer.advanceTo(ADMIN_GROUP, admin.appliedIndex)
    if ((checkpointer.newest(ADMIN_GROUP)?.position.index ?? 0) < admin.appliedIndex)
      throw new ServerError(
        'AXONIQ-9100',
        'Nothing was changed, because this node failed to write a checkpoint. See its log for the cause'
      )
    try {
      await markers.set('continuing', lostCluster)
      topology.abandon(lostCluster, randomId())
      fence.forget()
      rejoiner.stop()
      const logs = describeGroupsInLog(admin.metadata, this.options)
      await checkpointer.stop()
      await local.close()
      await consensus.stop(ADMIN_GROUP)
      admin.markClosed()
      await this.#openGroups(logs, lostCluster, decision)
    } catch (error) {
      exit('quorum-loss recovery failed; it resumes at the next start', error)
      throw error
    }
  }

  /** Opens all groups. If `lostCluster` is this node's cluster id, first performs the quorum-loss recovery that `decision` describes. */
  async #openGroups(
    logs: readonly GroupFoundInLog[],
    lostCluster: string | undefined,
    decision: PartialRecoveryDecision
  ): Promise<void> {
    const { eventStore, link, log, leave, opened } = this.options
    const { admin, relocation, ownRecord, bootstrapGuard, fence, local, rejoiner, quarantine } =
      this.options.components
    const position = await this.#openMetadata(logs, lostCluster, decision)
    const { metadata, membershipState } = admin
    relocation.open()
    ownRecord.check()
    if (link.problem !== undefined && metadata.nodes.length > 1)
      throw new ServerError('AXONIQ-1500', link.problem)
    await bootstrapGuard.open()
    await local.discover(logs)
    if (membershipState?.kind === 'leaving') await leave()
    else await fence.open()
    await local.open()
    opened()
    ownRecord.update()
    if (metadata.cluster !== undefined)
      log.info(
        { cluster: admin.metadata.cluster, nodes: metadata.nodes.length },
        'this node is a member of a cluster'
      )
    if (admin.isJournalLost) rejoiner.start(position!)
    eventStore.checkpointer.startTimer()
    eventStore.erasure.resume()
    quarantine.start()
    await eventStore.integrity.start()
  }

  /** Opens `_admin`. Resolves with the position of the checkpoint at which log replay started. */
  async #openMetadata(
    logs: readonly GroupFoundInLog[],
    lostCluster: string | undefined,
    decision: PartialRecoveryDecision
  ): Promise<GroupPosition | undefined> {
    const { eventStore, consensus, link, markers, randomId } = this.options
    const { admin } = this.options.components
    const { checkpointer } = eventStore
    const groups = logs.map(({ group }) => group)
    const isSurvivor =
      lostCluster !== undefined && (await forceSingleNodeCluster(lostCluster, groups, this.options))
    const newId = randomId()
    const checkpoint = checkpointer.newest(ADMIN_GROUP)
    const oldId = checkpointClusterId(checkpoint)
    // Switch to the new cluster id before any group runs. Otherwise the survivor would notify the old cluster's nodes of their removal, and
    // those nodes would leave the cluster.
    link.setCluster(isSurvivor ? newId : oldId)
    const position = checkpoint?.position
    const isLost = position !== undefined && consensus.recoveredLog.hasLostVotes(ADMIN_GROUP, position)
    await admin.open(
      checkpoint,
      logs.find(({ group }) => group === ADMIN_GROUP),
      isLost
    )
    if (isSurvivor) {
      // Persist the new cluster id before opening the contexts, which can take minutes. Otherwise a metadata change or a crash during that
      // time would reconnect this node to the old cluster.
      await assignNewClusterId(admin, { cluster: newId, decision }, this.options)
      await checkpointer.run()
      if (checkpointClusterId(checkpointer.newest(ADMIN_GROUP)) !== lostCluster)
        await markers.remove('continuing', lostCluster)
    } else link.setCluster(admin.metadata.cluster ?? oldId)
    return position
  }
}
