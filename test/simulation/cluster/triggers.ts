/** Faults that occur at random times, regardless of what the cluster is doing. */
const BACKGROUND_FAULTS = {
  drop: 'Raft messages are dropped',
  duplicate: 'Raft messages are duplicated',
  delay: 'messages are delayed, and Raft messages are reordered',
  clog: 'one direction between two nodes is blocked for a while',
  partition: 'the network is partitioned',
  falseExit: 'some nodes are told that a process has exited, although it is running',
  pause: 'a process is paused for up to several seconds',
  frozenTransfer: 'the sender or the receiver of a state transfer is frozen for up to 20 seconds',
  frozenChange: 'a member is frozen for up to 20 seconds while the members change',
  lagging: 'a node is cut off for so long that it may need a state transfer',
  fewSlots: 'a node sends only two states at a time, and receives one',
  slowDisk: 'disk operations are slow',
  drift: 'clocks run up to 10% too fast or too slow',
  restart: 'a node is shut down gracefully and restarted',
  kill: 'a process is killed; its unflushed writes stay in the page cache',
  crash: 'a machine loses power, often in the middle of a sequence of file operations',
  powerLoss: 'all machines lose power at once',
  earlyCrash: 'a machine loses power just after it has applied a metadata change',
  clockSteps: 'the wall clock of one machine is a year ahead or behind for up to half a minute',
  segmentSizes: 'nodes have different segment sizes, which change on restart',
  failingRenames: 'renaming event files fails on one node for a few seconds',
  failingVolume: 'writes or fsyncs in the directory of one context fail on one node for a few seconds',
  fullDisk: 'the event, journal or backup disks of one node are full for a few seconds',
  bitFlips: 'bits flip in the event files of several nodes, never in the last intact copy of an event'
} as const

/** Faults that hit a healthy cluster, one at a time. The operator repairs whatever the status reports. */
const INCIDENTS = {
  wipe: 'a node restarts with empty disks',
  wipeFirst: 'the node named in autocluster.first restarts with empty disks, while it or its peers are slow',
  journalLoss: 'a node loses its journal',
  stateLoss: 'a node loses its journal and its state store, but keeps its event files',
  lateVolume: 'a node starts once without its volumes, and later with them',
  diskRollback: 'a node is restored from a cold copy of its disks',
  vmResume: 'a node is resumed from an earlier snapshot of its memory and disks',
  staleFile: 'one event file is restored from a copy that predates a transformation',
  repairFromBackup: 'an event is corrupt on all members, and is repaired from a backup',
  failingPreserve: 'a node cannot write the files that preserve a deleted context',
  quorumLoss: 'a majority of the nodes is permanently lost'
} as const

const OPERATOR_ACTIONS = {
  contexts: 'contexts are created, deleted and purged',
  preserve: 'a context is deleted with its event store preserved, and created again',
  members: 'members are added and removed, and change their roles',
  earlyMemberChange: 'the members of a context change before it has elected its first leader',
  nodes: 'nodes are registered and unregistered',
  applications: 'applications are created and deleted, and their tokens replaced',
  leadership: 'leadership is transferred',
  tiering: 'a context gets a SECONDARY and a retention time, so that its primaries offload segments',
  deletion: 'a context gets a retention time that deletes the last copy',
  unitlessRetention: 'the operator means a retention time of 90 days, but writes just 90',
  transformations: 'events are replaced, blanked or masked, and the context is compacted',
  backups: 'nodes of any role take backups and prune earlier ones',
  literalAdvice: 'the operator expects the recovery command in the status to work exactly as written',
  awaitExpiry: 'the operator expects an idle context to delete its expired events'
} as const

const CLIENT_ACTIONS = {
  receipts: 'clients repeat appends and commands, with idempotency keys and marks',
  schedules: 'clients schedule events',
  streams: 'clients consume persistent streams, and park, retry and discard some of their events',
  readDeleted: 'clients of DCB contexts read entities whose first events may be deleted'
} as const

/** Triggers that only extend another trigger, so forcing one leaves the rest of a run unchanged. */
const VARIANTS = {
  earlyDeletion:
    'all contexts delete by age from the start, so that many events expire during the fault phase',
  busyDeletion: 'clients append without a pause while their context is deleted, purged or preserved',
  longHistories: 'before a quorum is rolled back, the history that it loses has more than 16 elections',
  reissuedIds:
    'before a quorum is rolled back, a context is deleted whose id the other history then assigns again',
  interruptedBackups: 'nodes crash or stop in the middle of a backup, or just after it',
  corruptBackups: 'bits flip in backups',
  restores: 'at the end, a backup is restored into a new context'
} as const

/** Triggers that are enabled only on request. */
const OPTIONAL = {
  lostPrimary: "a context's only primary is lost, and its backups have different numbers of events",
  scheduleKeys: 'clients replace and cancel scheduled events by key, just as they are published',
  nodeRoles: 'nodes get a role in all present and future contexts, and lose it again',
  plugins: 'a plugin with a slow interceptor is activated, reconfigured and paused, while one node lacks it'
} as const

/** Everything that can be enabled or disabled in a run at level `cluster`. */
export const TRIGGER_DESCRIPTIONS = {
  ...BACKGROUND_FAULTS,
  ...INCIDENTS,
  ...VARIANTS,
  ...OPERATOR_ACTIONS,
  ...CLIENT_ACTIONS,
  ...OPTIONAL
}
export type Trigger = keyof typeof TRIGGER_DESCRIPTIONS
export const TRIGGERS = Object.keys(TRIGGER_DESCRIPTIONS) as Trigger[]

export function isVariant(trigger: string): boolean {
  return trigger in VARIANTS || isOptional(trigger)
}

export function isOptional(trigger: string): boolean {
  return trigger in OPTIONAL
}

export function isIncident(trigger: Trigger): boolean {
  return trigger in INCIDENTS
}
