import { transformationFeature } from '../../../../src/eventstore/index.js'
import { demand } from '../../world/violation.js'
import { replicaOn } from '../clients/routing.js'
import { STEP_MS } from '../cluster-config.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { Machine } from '../machines/machine.js'
import { secretsIn } from './event-parser.js'
import type { EventRecord, History } from './history.js'

const WATCH_MS = 15_000

/** Searches a machine for the original content of erased events. Describes the first match, or returns undefined. */
export function findErasedContent(
  machine: Machine,
  isErased: (event: EventRecord, location: string) => boolean
): string | undefined {
  const { name, disks, world } = machine
  const files = disks.volumes.flatMap(volume => [...volume.files])
  const locations: [string, Buffer][] = files.map(([path, { content }]) => [path, content])
  locations.push(['the state store', Buffer.concat(disks.store.storedValues)])
  for (const [location, content] of locations) {
    const event = secretsIn(content)
      .map(id => world.ledger.events[id])
      .find(each => each !== undefined && isErased(each, location))
    if (event !== undefined) return `${location} on ${name} still has the content of ${event}`
  }
  return undefined
}

/** Searches each member's disks as soon as it reports this compaction as finished, before new writes can hide any leftovers. */
export async function watchCompaction(
  world: ClusterWorld,
  history: History,
  compaction: number
): Promise<void> {
  const erased = new Set(history.events.filter(({ transformation }) => transformation === 'compacted'))
  const checked = new Set<Machine>()
  const { epoch } = history
  for (
    let waitedMs = 0;
    waitedMs < WATCH_MS && history.epoch === epoch && !history.hasOrphanedReplicas;
    waitedMs += STEP_MS
  ) {
    for (const server of world.servers.filter(({ machine }) => !checked.has(machine))) {
      const replica = replicaOn(server, history.name)
      if (
        replica?.history !== history ||
        replica.store.state.stateOf(transformationFeature).finishedCompactions < compaction
      )
        continue
      checked.add(server.machine)
      const found = findErasedContent(server.machine, event => erased.has(event))
      demand(found === undefined, 'erasure', () => `${found}, although the node has finished the compaction`)
    }
    await world.sleep(STEP_MS)
  }
}
