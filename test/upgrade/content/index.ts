import semver from 'semver'
import type { Test } from 'tap'
import type { ClusterProcesses } from '../../support/cluster-processes.js'
import type { ServerProcess } from '../../support/server-process.js'
import { NODES, waitUntilFormed } from '../last-release.js'
import {
  access,
  deletedContext,
  loadBalancing,
  nodeRole,
  pinnedLeader,
  preservedStore,
  quorumLossRecovery,
  roles
} from './administration.js'
import { aggregates, convertedContext, futureSchedules } from './aggregates.js'
import { dcbContext } from './dcb.js'
import { encryption, rotatedSecret } from './encryption.js'
import { erasureByTag } from './erasures.js'
import type { Feature } from './feature.js'
import { importedContext } from './import.js'
import { receipts } from './receipts.js'
import { recoveredCopy } from './recovery.js'
import { deletionByAge, secondary, tombstones } from './retention.js'
import { keyedSchedules } from './schedules.js'
import { parkedAndPaused, persistentStreams } from './streams.js'
import { transformations } from './transformations.js'

/** Features that wait for a checkpoint come first, so that on a killed node the remaining ones exist only in the journal. */
const FEATURES: readonly Feature[] = [
  quorumLossRecovery,
  secondary,
  deletionByAge,
  tombstones,
  transformations,
  encryption,
  rotatedSecret,
  erasureByTag,
  recoveredCopy,
  roles,
  pinnedLeader,
  preservedStore,
  deletedContext,
  access,
  loadBalancing,
  convertedContext,
  futureSchedules,
  keyedSchedules,
  receipts,
  persistentStreams,
  parkedAndPaused,
  dcbContext,
  aggregates,
  importedContext,
  // Last, because it changes the members of all later contexts.
  nodeRole
]

/** Properties for the nodes that write the data. Files are small, so that the events span several of them. */
export const SMALL_FILES = {
  'axoniq.axonserver.event.segment-size': '4KB',
  'myelin.journal.reserve-size': '4KB'
}

export function featuresOf(release: string, where: 'node' | 'cluster'): Feature[] {
  return FEATURES.filter(
    ({ since, needsCluster }) => semver.lte(since, release) && (where === 'cluster' || !needsCluster)
  )
}

/** Returns the properties that the data of a release needs. */
export function propertiesOf(release: string): Record<string, string> {
  return Object.assign({}, ...featuresOf(release, 'cluster').map(({ properties }) => properties))
}

/** Writes all features of a release through the first node. `start` restarts a node on that release. */
export async function writeToCluster(
  nodes: ClusterProcesses,
  release: string,
  dueMs: number,
  start: (node: string) => Promise<unknown>
): Promise<void> {
  const whileStopped = async (node: string, action: () => Promise<void>) => {
    await nodes.server(node).stop()
    await action()
    await start(node)
    await waitUntilFormed(nodes)
  }
  for (const feature of featuresOf(release, 'cluster'))
    await feature.write(nodes.server(NODES[0]), { dueMs, whileStopped })
}

export async function checkCluster(t: Test, nodes: ClusterProcesses, release: string): Promise<void> {
  for (const name of NODES)
    await checkFeatures(t, featuresOf(release, name === NODES[0] ? 'cluster' : 'node'), nodes.server(name))
}

export async function checkFeatures(t: Test, features: readonly Feature[], server: ServerProcess) {
  await Promise.all(features.map(feature => t.resolves(feature.check(server), `preserves ${feature.name}`)))
}

export async function resumeFeatures(t: Test, features: readonly Feature[], server: ServerProcess) {
  for (const { name, resume } of features)
    if (resume) await t.resolves(resume(server), `keeps working with ${name}`)
}
