import { token } from '../kernel/index.js'
import type { Consensus } from './driver/consensus.js'
import type { Transport } from './ports.js'

/** Service token for this node's replication groups. The event store uses the same object as its `Sequencer`. */
export const ConsensusToken = token<Consensus>('consensus/Consensus@1')

/** Service token for the transport that carries Raft messages to other nodes. */
export const TransportToken = token<Transport>('consensus/Transport@1')
