/**
 * The fault classes of levels `core` and `node`. Each is disabled in half of the runs, and shrinking disables them one at a time. Add new
 * classes at the end, so that the draws for the existing ones do not change.
 */
export const FAULTS = [
  'drop',
  'duplicate',
  'delay',
  'clog',
  'partition',
  'crash',
  'slowDisk',
  'staleState',
  'clock',
  'snapshot',
  'coldLog',
  'membership',
  'transfer',
  'relax',
  'overload',
  'reports',
  'diskErrors',
  'damage',
  'wipe',
  'versions',
  'drift',
  'quickSync'
] as const
export type Fault = (typeof FAULTS)[number]
export type FaultSet = Readonly<Record<Fault, boolean>>

export const FAULT_DESCRIPTIONS: Readonly<Record<Fault, string>> = {
  drop: 'messages are dropped',
  duplicate: 'messages are duplicated',
  delay: 'messages are delayed and reordered',
  clog: 'one direction between two nodes is blocked for a while',
  partition:
    'the network is partitioned: into halves, around one node, around the leader or its minority, as a ring, or one way',
  crash: 'processes crash and restart',
  slowDisk: 'writes are slow or stall for a while',
  staleState: 'the checkpoint lags far behind the log',
  clock: 'ticks are doubled, come in bursts, run too fast or too slow, or stop',
  snapshot: 'snapshots are unavailable or interrupted, or their outcome is misreported',
  coldLog: 'entries have to be loaded before they can be sent or applied',
  membership: 'members are added, removed, promoted and demoted',
  transfer: 'leadership is transferred',
  relax: 'an operator relaxes the commit gate',
  overload: 'clients send more and larger proposals than the limits allow',
  reports: 'peers are reported as unreachable, and leaders as stopped',
  diskErrors: 'reads, writes and fsyncs fail, and disks fill up (level node)',
  damage: 'data on disk is corrupted (level node)',
  wipe: 'a node restarts with an empty disk (level node)',
  versions: 'nodes go through a rolling upgrade (level node)',
  drift: 'clocks run up to 40% too fast or too slow (level node)',
  quickSync: 'small journal writes are fsynced on the event loop'
}
