import type { ClusterMetadata } from '../../../../src/cluster/metadata/cluster-metadata.js'
import type { ContextRecord } from '../../../../src/cluster/metadata/records.js'
import { demand } from '../../world/violation.js'
import { EVENTS_DIRECTORY } from '../machines/disks.js'
import type { Machine } from '../machines/machine.js'

/**
 * Records the events of the witness of a rolled-back quorum. Call this once the witness has stopped, and call the returned check some time
 * after it has restarted. If another node leads without some of those events, the witness must still have them and must report the fork.
 */
export function expectForkDetection(witness: Machine, metadata: ClusterMetadata): () => void {
  const { world } = witness
  const eventsOn = ({ disks }: Machine, { directory }: ContextRecord) =>
    world.durability.readableOn(disks.events, `${EVENTS_DIRECTORY}/${directory}`)
  // A SECONDARY can have events that the other members lack even without a fork.
  const witnessed = metadata.contexts
    .filter(context =>
      metadata.membersOf(context).every(m => m.node !== witness.name || m.role !== 'SECONDARY')
    )
    .map(context => ({ context, ids: [...eventsOn(witness, context)] }))
  return () => {
    for (const { context, ids } of witnessed) {
      const leader = world.leaderOf(context.name)
      if (leader === undefined || leader.machine === witness) continue
      const elsewhere = world.machines
        .filter(other => other !== witness)
        .map(other => eventsOn(other, context))
      const event = ids
        .map(id => world.ledger.events[id]!)
        .find(({ id, needsCopy }) => needsCopy && !elsewhere.some(others => others.has(id)))
      if (event === undefined) continue
      const require = (holds: boolean, what: string) =>
        demand(
          holds,
          'fork detection',
          () => `${leader.name} is the leader without ${event}, and ${witness.name} ${what}`
        )
      require(eventsOn(witness, context).has(event.id), 'has discarded it')
      const { consensus, administration } = witness.serving ?? {}
      require(consensus?.status(context.group)?.fork !== undefined, 'has not detected the fork')
      require(administration!.health().findings.length > 0, 'reports a healthy cluster')
    }
  }
}
