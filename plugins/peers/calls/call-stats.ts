import type { CallCounters, OutboundCalls } from '../../../src/peers/index.js'

type Gauge = 'openCalls' | 'waitingBytes' | 'heldBytes'

export type CallStats = Readonly<CallCounters & Record<Gauge, number>>

/** Adds up the statistics of the connections that share `counters`. */
export function sumCallStats(
  counters: CallCounters,
  channels: readonly Pick<OutboundCalls, Gauge>[]
): CallStats {
  const sum = (gauge: Gauge) => channels.reduce((total, channel) => total + channel[gauge], 0)
  return {
    ...counters,
    openCalls: sum('openCalls'),
    waitingBytes: sum('waitingBytes'),
    heldBytes: sum('heldBytes')
  }
}
