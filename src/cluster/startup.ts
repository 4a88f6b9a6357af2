import type { GroupPosition, OpenedGroup } from '../consensus/index.js'
import { ServerError } from '../wire/index.js'
import type { ClusterOptions } from './cluster-options.js'
import type { Components } from './components.js'
import { clusterAt } from './metadata/admin-checkpoint.js'
import { ADMIN_GROUP } from './metadata/names.js'
import { continueAlone, foundLogs, renameCluster, type SurvivorOrder } from './recovery/survivor.js'

export interface StartupOptions extends ClusterOptions {
  readonly components: Components
  /** Finishes leaving the cluster. */
  readonly leave: () => Promise<void>
  /** Called when the metadata is loaded and the replicas are open. */
  readonly opened: () => void
}

/** Opens the groups of a node in a safe order: at its start, and again when it continues its cluster alone. */
export class Startup {
  constructor(private readonly options: StartupOptions) {}

  /** Brings the node back to where it stopped: the metadata first, then every replica that it has. */
  async open(): Promise<void> {
    const { eventStore, markers, continueAlone: named, clock, log } = this.options
    const cluster = clusterAt((await eventStore.open()).get(ADMIN_GROUP))
    const isInterrupted = cluster !== undefined && (await markers.has('continuing', cluster))
    const by = isInterrupted ? 'a command that was interrupted' : 'myelin.cluster.continue-alone'
    await this.#openGroups(await eventStore.openLog(), isInterrupted ? cluster : named, {
      by,
      atMs: clock.now()
    })
    await eventStore.quarantine
      .adoptSetAside()
      .catch((error: unknown) =>
        log.warn({ error }, 'files that an earlier release has set aside stay where they are')
      )
  }

  /** Closes all groups, and opens them as a start with `myelin.cluster.continue-alone` does. After a crash, the marker leads there too. */
  async reopenAlone(order: SurvivorOrder): Promise<void> {
    const { eventStore, consensus, markers, randomId, end } = this.options
    const { admin, topology, fence, rejoiner, local } = this.options.components
    const { checkpointer } = eventStore
    const lost = admin.metadata.cluster!
    await checkpointer.reach(ADMIN_GROUP, admin.appliedIndex)
    if ((checkpointer.newest(ADMIN_GROUP)?.position.index ?? 0) < admin.appliedIndex)
      throw new ServerError(
        'AXONIQ-9100',
        'Nothing was changed, because this node cannot store its state now: see its log'
      )
    try {
      await markers.set('continuing', lost)
      topology.abandon(lost, randomId())
      fence.forget()
      rejoiner.stop()
      const logs = foundLogs(admin.metadata, this.options)
      await checkpointer.stop()
      await local.close()
      await consensus.stop(ADMIN_GROUP)
      admin.closed()
      await this.#openGroups(logs, lost, order)
    } catch (error) {
      end('quorum-loss recovery has failed; it resumes at the next start', error)
      throw error
    }
  }

  /** `lost`: the id of a cluster that this node is to continue alone, because of `order`. */
  async #openGroups(
    logs: readonly OpenedGroup[],
    lost: string | undefined,
    order: SurvivorOrder
  ): Promise<void> {
    const { eventStore, link, log, leave, opened } = this.options
    const { admin, relocation, ownRecord, founding, fence, local, rejoiner, quarantine } =
      this.options.components
    const position = await this.#openMetadata(logs, lost, order)
    const { metadata, membershipState } = admin
    relocation.open()
    ownRecord.check()
    if (link.problem !== undefined && metadata.nodes.length > 1)
      throw new ServerError('AXONIQ-1500', link.problem)
    await founding.open()
    await local.discover(logs)
    if (membershipState?.kind === 'leaving') await leave()
    else await fence.open()
    await local.open()
    opened()
    ownRecord.update()
    if (metadata.cluster !== undefined)
      log.info(
        { cluster: admin.metadata.cluster, nodes: metadata.nodes.length },
        'this node belongs to a cluster'
      )
    if (admin.isJournalLost) rejoiner.start(position!)
    eventStore.checkpointer.startTimer()
    eventStore.erasure.resume()
    quarantine.start()
    await eventStore.integrity.start()
  }

  /** Resolves with the position of the checkpoint of `_admin` from which the log was replayed. */
  async #openMetadata(
    logs: readonly OpenedGroup[],
    lost: string | undefined,
    order: SurvivorOrder
  ): Promise<GroupPosition | undefined> {
    const { eventStore, consensus, link, markers, log, randomId, describe } = this.options
    const { admin } = this.options.components
    const { checkpointer } = eventStore
    const node = describe().name
    const groups = logs.map(({ group }) => group)
    const isSurvivor =
      lost !== undefined && (await continueAlone(lost, { node, groups, checkpointer, consensus, log }))
    const newId = randomId()
    const checkpoint = checkpointer.newest(ADMIN_GROUP)
    const oldId = clusterAt(checkpoint)
    // Before any group runs: otherwise a survivor would tell the nodes of the old cluster that they are removed, and they would obey.
    link.setCluster(isSurvivor ? newId : oldId)
    const position = checkpoint?.position
    const isLost = position !== undefined && consensus.recoveredLog.isLost(ADMIN_GROUP, position)
    await admin.open(
      checkpoint,
      logs.find(({ group }) => group === ADMIN_GROUP),
      isLost
    )
    if (isSurvivor) {
      // Before the contexts open, which may take minutes: a change or a crash until then would connect this node to the old cluster again.
      await renameCluster(admin, { cluster: newId, node, checkpointer, order }, log)
      await checkpointer.run()
      if (clusterAt(checkpointer.newest(ADMIN_GROUP)) !== lost) await markers.remove('continuing', lost)
    } else link.setCluster(admin.metadata.cluster ?? oldId)
    return position
  }
}
