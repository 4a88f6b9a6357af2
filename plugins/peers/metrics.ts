import { counter, gauge, type Measurement, type MetricsSource, type Tags } from '../../src/kernel/index.js'
import type { CallStats } from './calls/call-stats.js'
import type { PeerNetwork } from './peer-network.js'
import type { PeerStats } from './raft/peer-transport.js'

/** Returns per-peer metrics, and totals for inbound traffic. */
export function peerMetrics(network: PeerNetwork): MetricsSource {
  return {
    *measurements() {
      for (const { node, isConnected } of network.peers())
        yield gauge(
          'myelin.peer.connected',
          'Whether the peer is connected (1) or not (0)',
          isConnected ? 1 : 0,
          { node }
        )
      for (const peer of network.transport.peers) yield* raftMeasurements(peer)
      for (const [node, stats] of network.calls.stats) yield* callMeasurements(stats, { node })
      const { frames, messages, bytes, refused } = network.listener.stats
      yield counter('myelin.peer.received.frames', 'Raft frames received from peers', frames)
      yield counter('myelin.peer.received.messages', 'Raft messages received from peers', messages)
      yield counter('myelin.peer.received.bytes', 'Raft bytes received from peers', bytes, {}, 'bytes')
      yield counter('myelin.peer.refused', 'Inbound connections that were rejected or evicted', refused)
      yield gauge(
        'myelin.peer.connections',
        'Open inbound connections from peers',
        network.listener.openConnections
      )
      const { openCalls, calls, failed, waitingBytes, heldBytes } = network.lanes.callStats
      yield gauge('myelin.peer.served.open', 'Open calls from peers', openCalls)
      yield counter('myelin.peer.served.calls', 'Calls received from peers', calls)
      yield counter('myelin.peer.served.failed', 'Calls from peers that failed', failed)
      const waiting = 'Bytes of responses queued for peers'
      yield gauge('myelin.peer.served.waiting', waiting, waitingBytes, {}, 'bytes')
      const held = 'Bytes of requests from peers that are buffered'
      yield gauge('myelin.peer.served.held', held, heldBytes, {}, 'bytes')
    }
  }
}

function* raftMeasurements(peer: PeerStats): Generator<Measurement> {
  const tags = { node: peer.node }
  const queued = 'Bytes of Raft messages queued for the peer'
  yield gauge('myelin.peer.queued', queued, peer.queuedBytes, tags, 'bytes')
  yield counter('myelin.peer.dropped', 'Raft messages dropped without being sent', peer.dropped, tags)
  yield counter('myelin.peer.frames', 'Raft frames sent', peer.frames, tags)
  yield counter('myelin.peer.messages', 'Raft messages sent', peer.messages, tags)
  yield counter('myelin.peer.bytes', 'Raft bytes sent', peer.bytes, tags, 'bytes')
  yield counter('myelin.peer.connects', 'Raft connections established', peer.connects, tags)
  yield counter('myelin.peer.losses', 'Raft connections lost', peer.losses, tags)
}

function* callMeasurements(called: CallStats, tags: Tags): Generator<Measurement> {
  yield gauge('myelin.peer.calls.open', 'Open calls to the peer', called.openCalls, tags)
  yield counter('myelin.peer.calls', 'Calls made to the peer', called.calls, tags)
  yield counter('myelin.peer.calls.failed', 'Calls to the peer that failed', called.failed, tags)
  const waiting = 'Bytes of requests queued for the peer'
  yield gauge('myelin.peer.calls.waiting', waiting, called.waitingBytes, tags, 'bytes')
  const held = 'Bytes of responses from the peer that are buffered'
  yield gauge('myelin.peer.calls.held', held, called.heldBytes, tags, 'bytes')
}
