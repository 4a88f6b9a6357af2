import {
  Cluster,
  ClusterAdministration,
  ContextRouter,
  MarkerFiles,
  type NodeDescription
} from '../../src/cluster/index.js'
import type { Consensus } from '../../src/consensus/index.js'
import type { EventStore } from '../../src/eventstore/index.js'
import { type Clock, silentLogger } from '../../src/kernel/index.js'
import type { NodeCalls, PeerConnectivity } from '../../src/peers/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'
import { ServerError } from '../../src/wire/index.js'

/** Shared by all nodes of a test, so that no two clusters have the same id. */
let ids = 0

export interface SingleNodeClusterOptions {
  readonly node: string
  readonly eventStore: EventStore
  readonly consensus: Consensus
  readonly clock: Clock
}

/** A peer link with no peers. */
export const noLink: PeerConnectivity = {
  problem: undefined,
  setMembers: () => {},
  setCluster: () => {},
  peers: () => [],
  onHandshake: () => {},
  onConnection: () => {}
}

const noCalls: NodeCalls = {
  open: target => {
    throw new ServerError('AXONIQ-1500', `There is no node ${JSON.stringify(target)}`)
  }
}

/** Creates a single-node cluster on the test's event store and consensus driver. */
export function singleNodeCluster({ node, eventStore, consensus, clock }: SingleNodeClusterOptions) {
  const randomId = () => `cluster-${ids++}`
  const describe = (): NodeDescription => ({
    name: node,
    host: 'localhost',
    grpcPort: 8124,
    httpPort: 8024,
    internalHost: node,
    internalPort: 8224,
    tags: {},
    disk: 1
  })
  const cluster = new Cluster({
    describe,
    eventStore,
    sequencer: consensus,
    consensus,
    calls: noCalls,
    link: noLink,
    clock,
    log: silentLogger,
    randomId,
    resolve: async () => {},
    waitForLeaderMs: 1000,
    markers: new MarkerFiles(new FaultyFileSystem({ seed: 1 }), '/'),
    exit: (_reason, error) => {
      throw error
    }
  })
  const router = new ContextRouter({ ...cluster.view, backupsServeMessages: false })
  return { cluster, router, administration: new ClusterAdministration(cluster) }
}
