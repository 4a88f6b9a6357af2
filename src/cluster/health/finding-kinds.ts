// Add-ons declare their kinds in their manifests. This file imports nothing, because the dashboard's page compiles it.

/** The kinds of finding that the cluster derives from the state of its nodes and replicas, in `src/cluster/health/problems.ts`. */
export const CLUSTER_FINDING_KINDS = {
  notJoined: {
    meaning:
      'A node is configured to join a cluster automatically or has lost its journal, and has not joined yet. It accepts no clients. Critical on that node, and a warning on the others if they list it as a member.',
    remedy:
      'Fix the cause that the finding names. The node keeps retrying, unless the cause is its cluster template.'
  },
  noMajority: {
    meaning: 'Too few primaries of a context are reachable to elect a leader, so appends are blocked.',
    remedy:
      'Start the missing nodes. If they are permanently lost, [recover from the quorum loss](../how-to/recover-from-quorum-loss.md) with `myelin continue-alone`.'
  },
  copiesLost: {
    meaning: 'So many replicas are lost that the remaining ones cannot form a quorum. Waiting does not help.',
    remedy:
      'Keep all data, and [recover from the quorum loss](../how-to/recover-from-quorum-loss.md) with `myelin continue-alone`.'
  },
  noLeader: {
    meaning: 'A quorum of the primaries is reachable, but no leader is known.',
    remedy: 'Check the logs of the primaries, and the network between them.'
  },
  commitsBlocked: {
    meaning:
      'A context has a leader, but appends are blocked. For two seconds, an entry has been waiting with none completed, or too few primaries or active backups have been able to acknowledge one. The others are silent, need a state transfer, have a full or stalled disk, or have stopped.',
    remedy:
      'Start or repair the members that the finding names. A state transfer ends by itself, and `myelin contexts` shows its progress.'
  },
  backupMissing: {
    meaning:
      'An active backup that must acknowledge every append is unavailable or far behind, so appends are blocked.',
    remedy:
      'Start the node, or make it a passive backup with `myelin set-node-role -r PASSIVE_BACKUP`, or in one replication group with `myelin add-node-to-context`. Appends are then acknowledged before that node has them, so they can be lost with the primaries.'
  },
  backupNotEnforced: {
    meaning:
      'Appends are acknowledged by fewer active backups than are configured. A new or replaced one does not count until it has all events. Also reported if a context has fewer active backups than `min-active-backups`, or if its leader has a lower value than another member, or 0.',
    remedy:
      'Let the backup catch up, add one, or set the same `axoniq.axonserver.replication.min-active-backups` on all nodes.'
  },
  redundancyLow: {
    meaning:
      'A context, or its offloaded events, would survive fewer node failures than the cluster could offer, or than its `replication.failure-tolerance` requires. This is typical after nodes were added to the cluster, but not to the context.',
    remedy:
      'Add nodes with `myelin add-node-to-context`, or [accept the risk](../concepts/node-roles.md#accept-lower-redundancy).'
  },
  propertyIneffective: {
    meaning:
      "A context's property has no effect: its value is invalid, deletion by age is enabled beside a `SECONDARY` or without a retention time, or a retention time [neither offloads nor deletes](../concepts/retention.md).",
    remedy:
      'Complete the configuration as the finding says, or unset the property with `myelin update-context`.'
  },
  backupLacksContext: {
    meaning:
      'A [backup-only node](../how-to/run-a-backup-only-node.md) has no replica of a context, because an operator or a quorum-loss recovery removed it. Also reported if some nodes have a backup schedule, but none of them stores the context.',
    remedy:
      'Add the node with `myelin add-node-to-context`, or give a schedule to a node that stores the context. If a backup-only node is meant to store only some contexts, clear its role with `myelin set-node-role -r PRIMARY --future-only`.'
  },
  disksFull: {
    meaning:
      'A node rejects writes because its disk is full or nearly full. Critical if the other primaries do not form a quorum.',
    remedy: 'Free up space, or enlarge the disk. The node resumes automatically.'
  },
  nodeCutOff: {
    meaning:
      'A node is running, but has no connection to another running node. If it cannot reach the leader of a context although other nodes can, it asks its applications to move to those nodes. That is critical while some remain, and in the status of that node itself.',
    remedy:
      'Repair the network between the nodes, in both directions, and check the firewall and the TLS settings of the internal port. Give applications the addresses of all nodes. See [Network partitions](../concepts/network-partitions.md).'
  },
  nodeSilent: {
    meaning:
      'A node is unreachable. It is down, or [cut off](../concepts/network-partitions.md) with the applications that can reach no other node. Also reported if the cluster template or a restored backup gives a role to a node that has not joined.',
    remedy:
      'Start the node, or repair its network. If it is [permanently lost](../how-to/handle-node-failures.md), remove it with `myelin unregister-node`.'
  },
  nodeEmpty: {
    meaning: 'A node is running without its data, and is not in a cluster.',
    remedy: 'Mount its volume and restart it. If its data is lost, add it again with `myelin register-node`.'
  },
  replicaUnhealthy: {
    meaning:
      'A node is reachable, but its replica is not following the leader. Also reported if a node finds that its replica has no leader, has stopped or is corrupt, and no other finding explains why.',
    remedy: "Fix the cause that the finding or the node's log names."
  },
  copyLate: {
    meaning: 'A replica is more than ten seconds behind its leader.',
    remedy: 'If it does not catch up, check the node for a slow disk or network.'
  },
  copyIncomplete: {
    meaning: 'A replica is still receiving the events, so its role is not in effect yet.',
    remedy: 'Wait. `myelin contexts` shows the progress.'
  },
  storeHeld: {
    meaning: "A node's preserved event store is being verified, or has been rejected.",
    remedy: 'Wait for the verification. If the store was rejected, the finding lists your options.'
  },
  oldEventsMissing: {
    meaning:
      'Every reachable replica is missing some offloaded events, so replays may fail. So do some appends to a DCB context, if its leader [needs those events to check them](../concepts/retention.md#while-no-secondary-is-running).',
    remedy:
      'Bring back a node that has the events, such as a `SECONDARY`, or restore them from a backup. See [tiered storage](../how-to/set-up-tiered-storage.md).'
  },
  changeFailing: {
    meaning:
      'A node keeps failing to complete work on a context: a replica or membership change, an erasure, retention or a transformation. A membership change is reported after three failed state transfers in a row, ten seconds of failed proposals, or a minute without progress (five while other members must first fetch old events), but never while a transfer makes progress. It is reported at once if it needs another PRIMARY. Retention is reported after three failed rounds in a row, or if events are due to be deleted or offloaded and none have been for two hours (twice the retention time if that is shorter, but at least two minutes), or if a node cannot offload, fetch or delete old events and no other finding explains why. A transformation is reported after two failures in a row, or a minute of waiting for anything but a backup or a state transfer. An erase or a shred is reported if the context cannot be compacted a minute after it.',
    remedy: 'Fix the cause that the finding names. The node keeps retrying.'
  },
  dataQuarantined: {
    meaning:
      'A quarantine entry will never be purged automatically: its context is gone although no deletion of it is recorded, or its history cannot be identified or compared. It may hold the last copy of some data, or data that you meant to erase.',
    remedy:
      'Export the events that no member has, unless they are meant to be erased, and then purge the entry. See [Manage the quarantine](../how-to/manage-the-quarantine.md).'
  },
  dataUnclaimed: {
    meaning:
      "A node has the event files of a context that the cluster's configuration does not know, because the configuration was restored from an older copy or has lost its latest changes. The files stay where they are.",
    remedy:
      '[Recover the events](../how-to/recover-a-data-directory.md#recover-a-context-that-the-configuration-has-lost), or move the directory elsewhere and restart the node.'
  },
  storageFailed: {
    meaning:
      'A volume of a node is failing: an I/O error in the event storage has stopped a replica, a data directory cannot be read, or the state store in `axoniq.axonserver.controldb-path` rejects writes or cannot be read.',
    remedy:
      'Check the volume for I/O errors, free space and permissions, and repair or remount it. See [Handle a failing volume](../how-to/handle-a-failing-volume.md).'
  },
  splitCluster: {
    meaning: 'Split brain: a node belongs to one cluster while another cluster lists it as a member.',
    remedy:
      'Decide which cluster to keep, and keep the directories of the other. The finding lists the steps.'
  },
  deletionSuspended: {
    meaning:
      'A context is configured to delete expired events, but currently cannot, so disk usage keeps growing.',
    remedy: 'Fix the cause that the finding names. See [Delete old events](../how-to/delete-old-events.md).'
  },
  corruptEvents: {
    meaning: 'Events are corrupt on some replicas, but intact on others.',
    remedy:
      'The nodes [repair their files](../how-to/repair-corruption.md) automatically. Check the disks of the affected nodes.'
  },
  eventsUnreadable: {
    meaning: 'Events are corrupt, and no reachable replica has them intact.',
    remedy:
      'Bring back the unreachable replicas, or [repair the events](../how-to/repair-corruption.md) from a backup with `myelin repair`.'
  },
  scrubFailing: {
    meaning: "A node's scrub is failing or overdue, so corruption may go undetected.",
    remedy: "Check the node's disks, and start a scrub with `myelin scrub`."
  },
  historyForked: {
    meaning:
      'Members have committed different entries, because a node was restored from an older copy. Also reported if a member has missed so many elections that its history cannot be compared.',
    remedy: 'Do not delete anything. See [Resolve a forked history](../how-to/resolve-a-forked-history.md).'
  },
  replicaRolledBack: {
    meaning: 'A node has lost entries that it had acknowledged, because it was restored from an older copy.',
    remedy: 'Stop the node, move only its journal directory elsewhere, and restart it.'
  },
  stateDiffers: {
    meaning: 'A replica applied the same log as the leader, but reached a different state.',
    remedy:
      'Keep all data, report a bug, and [replace the replica](../how-to/replace-a-node.md) that differs from the majority.'
  }
}

const { changeFailing, nodeCutOff, replicaUnhealthy, storageFailed } = CLUSTER_FINDING_KINDS

/** The kinds of problem that the core's health components report. They share a kind with the cluster where the remedy is the same. */
export const PROBLEM_KINDS = {
  changeFailing,
  nodeCutOff,
  replicaUnhealthy,
  storageFailed,
  componentUnhealthy: {
    meaning:
      "A health component, such as a plugin's, reports a problem that has no kind of its own, or its check fails or hangs. Critical if the component is DOWN.",
    remedy: "See the details at `/actuator/health/COMPONENT` on that node, and the node's log."
  },
  restoreUnconfirmed: {
    meaning:
      'The cluster was restored from a backup, and nobody has confirmed the administrators and outgoing URLs that came with it. Credentials that were revoked after the backup work again.',
    remedy:
      'Review the list with `myelin confirm-restore --dry-run`. Delete what you do not recognise, revoke those credentials again, and run `myelin confirm-restore`.'
  },
  handlerStuck: {
    meaning:
      'A command or query handler has responded to none of its last 100 messages for 5 s, or to none of its last 10 for a minute.',
    remedy:
      'Check the threads of the instance that the finding names, or restart it. Until then, it holds only its own share of memory.'
  },
  handlerOverloaded: {
    meaning: 'A command or query handler has used up its permits, and messages are queued for it.',
    remedy: 'Make the handler faster, or add instances.'
  },
  limitReached: {
    meaning:
      'In the last 30 s, a node has refused or ended calls in a context that had used up its share of memory or of another resource.',
    remedy:
      'Fix the client that the finding names, or raise the limit. See [Shared resources](limits.md#shared-resources).'
  },
  diskSpaceLow: {
    meaning: 'A volume of a node has less free space than `management.health.diskspace.threshold`.',
    remedy: 'Free up space, or enlarge the volume, before the node rejects writes.'
  },
  stateStoreFallback: {
    meaning:
      "A node's state store uses LevelDB, because RocksDB was not available when the store was created. It cannot be converted. LevelDB is tested far less, and its metadata can retain a few aggregate identifiers after an erasure.",
    remedy:
      '[Replace the node](../how-to/replace-a-node.md) with one on which RocksDB runs, such as the container image. For a single node, take a backup, and restore it into a new directory. To keep LevelDB, set `myelin.storage.engine=classic-level`.'
  },
  credentialExpiring: {
    meaning:
      "A port's certificate, an intermediate certificate in its chain, a trusted CA or an application's token expires within 30 days, or within a third of its lifetime if that is shorter. Critical once a certificate has expired, because new connections then fail.",
    remedy:
      'Renew the [certificate](../how-to/renew-certificates.md) or the [token](../how-to/enable-access-control.md#rotate-tokens) that the finding names. Neither needs a restart of the node.'
  },
  certificateRejected: {
    meaning:
      "A port's updated certificate files are invalid or inconsistent. The node still serves the previous certificate, but could not restart.",
    remedy: 'Correct the files. The node loads them without a restart.'
  },
  ruleIneffective: {
    meaning:
      "A rule does not fit its application. For a minute, it has named a command, query, event processor or persistent stream that no application has, or has not listed exactly the events that its processor reads. Or a retry could apply an idempotent command twice, because its handler's events do not refer to it, or its callers do not send the rule's key.",
    remedy:
      'Start or correct the application, or correct the rule with `myelin update-context`. Until then, its messages can be unprotected or time out. See [Make retries safe](../how-to/make-retries-safe.md#check-that-it-works).'
  },
  processorFailing: {
    meaning:
      'An application reports that one of its event processors is in error. Or a processor has work and is not paused, but for a minute its slowest segment has not advanced, or it has had no instance.',
    remedy:
      'Look in the application for a handler that fails or hangs, or a segment that nobody claims. `myelin processors segments` shows the instance and the error of each segment. `myelin processors dismiss` forgets a processor that was removed on purpose.'
  },
  streamFailing: {
    meaning:
      "An application reports an error for a segment of a persistent stream, or an event has failed and waits for a retry. Or a segment has work and has not advanced for `myelin.streams.stall-timeout`, in which case only the application's log says why.",
    remedy:
      'Fix the cause in the application, or [skip the event](../how-to/unblock-a-persistent-stream.md). An error stays until the event is handled, or the stream is reset or deleted.'
  },
  streamAbandoned: {
    meaning: 'A persistent stream has had no client for `myelin.streams.stall-timeout`.',
    remedy:
      'Start its application. If that is stopped on purpose, use `myelin streams pause` or `myelin streams delete`.'
  },
  eventsParked: {
    meaning: 'A persistent stream has skipped events, so its projections lack them.',
    remedy:
      '[Retry or discard them](../how-to/unblock-a-persistent-stream.md#retry-or-discard-parked-events).'
  },
  receiptsNearlyFull: {
    meaning:
      'A context, or one caller in it, holds 90% or more of the receipts that it may keep. At the limit, it refuses new idempotency keys and idempotent commands.',
    remedy:
      'Raise `receipts.max`, or shorten `receipts.window`. See [Make retries safe](../how-to/make-retries-safe.md#size-the-receipts).'
  },
  quotaLow: {
    meaning:
      'A context uses at least 90% of its [storage quota](../how-to/isolate-tenants.md). Critical once it has reached the quota: appends are then rejected, but reads still work.',
    remedy:
      'Raise `storage.quota` with `myelin update-context`, or [delete old events](../how-to/delete-old-events.md) once they are backed up.'
  },
  interceptorFailing: {
    meaning:
      "A hook of a plugin threw an error or timed out within the last minute, so some of the context's calls were rejected.",
    remedy: "Fix the plugin or its configuration. The node's log has the stack trace."
  },
  pluginUnavailable: {
    meaning:
      'A plugin is active in a context, but cannot run on a node, or its work on the leader keeps failing, or its client has been retrying a stream or a handler for 30 seconds. If the plugin has interceptors, that node does not serve the context, and if no primary can run it, this is critical.',
    remedy:
      'Install the plugin or its secret on that node, or fix its configuration. [Pause it](../how-to/activate-a-plugin.md#pause-a-plugin) only if nothing else helps, because whatever it encrypts or masks is then stored in clear.'
  },
  pluginInactive: {
    meaning:
      'A plugin with interceptors has state in a context, such as encryption keys, but is not active there. Events are stored and served without it.',
    remedy:
      'Activate it. To give up its protection for good instead, [unregister it](../how-to/activate-a-plugin.md#pause-a-plugin) with `--force --forget`.'
  },
  scheduleRefused: {
    meaning:
      'A plugin has refused an event that was [scheduled before its activation](interceptors.md#scheduled-events-and-replacements) or its last change. The leader tries again every five minutes, and the finding ends once no event has been refused for six.',
    remedy: "Correct the plugin's configuration, or have the application cancel the schedule."
  },
  copyDisarmed: {
    meaning:
      'A context was recovered or restored under a new name, or was replaced in a switch-over, and is [disarmed](copies.md#disarmed-copies). It publishes no scheduled events, and its plugins, such as a webhook, send nothing.',
    remedy:
      'Delete the copy when you no longer need it. To put it in the place of another context, run `myelin switch-context`. If no other context does its work, run `myelin arm-context`.'
  },
  schedulesDisarmed: {
    meaning:
      'An import or an operator has [disarmed](../how-to/schedule-events.md#move-them-to-another-cluster) the scheduled events of a context. None is published, and applications cannot schedule or cancel any.',
    remedy:
      'If an import disarmed them, finish it with `--switch-over`. If no other context publishes these events, run `myelin schedules arm`.'
  },
  pluginsDiffer: {
    meaning:
      'A node-wide plugin is missing on some nodes, or has different versions. What it does then depends on the node that serves a call.',
    remedy:
      '[Install](../how-to/install-a-plugin.md) the same version on all nodes. If the difference is intended, list the plugin in `myelin.node-local-plugins`.'
  },
  upgradeUnfinished: {
    meaning:
      'The nodes run different releases. Features of the newer release stay unavailable until all nodes run it.',
    remedy: 'Upgrade the remaining nodes, one at a time.'
  },
  insecureConfiguration: {
    meaning:
      "A node's configuration enables a security feature but leaves a way to bypass it, has a [protection without effect](../concepts/security.md#settings-fail-closed), or lacks the access control or mutual TLS that other nodes enforce. The last two are shown only to callers with a role in `_admin`.",
    remedy: 'Change the property that the finding names, and restart the node.'
  }
}

/**
 * A kind stands for one remedy, and the text of each finding says what happened. The names are part of the HTTP API, and are metric labels
 * and anchors in the manual.
 */
export type FindingKind = keyof typeof CLUSTER_FINDING_KINDS | keyof typeof PROBLEM_KINDS

/** The kinds of problem that nodes and plugins of release 0.5 report, and the kinds into which they have been merged. */
export const MERGED_INTO: Readonly<Record<string, FindingKind>> = {
  certificateExpired: 'credentialExpiring',
  certificateExpiring: 'credentialExpiring',
  commandUnprotected: 'ruleIneffective',
  directoryUnreadable: 'storageFailed',
  peerDisconnected: 'nodeCutOff',
  processorStalled: 'processorFailing',
  quotaNearlyReached: 'quotaLow',
  quotaReached: 'quotaLow',
  retentionBlocked: 'changeFailing',
  ruleUnmatched: 'ruleIneffective',
  stateStoreFailing: 'storageFailed',
  streamStalled: 'streamFailing'
}
