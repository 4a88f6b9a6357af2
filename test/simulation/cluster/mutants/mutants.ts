import type { Target } from '../search.js'
import { BACKUP_MUTANTS } from './backups.js'
import { DELETION_MUTANTS } from './deletion.js'
import { DELETION_RECORD_MUTANTS } from './deletion-records.js'
import { INTEGRITY_MUTANTS } from './integrity.js'
import { LIVENESS_MUTANTS } from './liveness.js'
import { MASKING_MUTANTS } from './masking.js'
import { OUTCOME_MUTANTS } from './outcomes.js'
import { PARKING_MUTANTS } from './parking.js'
import type { Patch } from './patch-hook.js'
import { PLUGIN_MUTANTS } from './plugins.js'
import { QUARANTINE_MUTANTS } from './quarantine.js'
import { READ_CACHE_MUTANTS } from './read-cache.js'
import { RECEIPT_MUTANTS } from './receipts.js'

/** A patch that removes a fix or a safety check from the production code. The simulator must catch it. */
export interface ClusterMutant extends Target {
  readonly name: string
  readonly description: string
  readonly patches: readonly Patch[]
}

export const CLUSTER_MUTANTS: readonly ClusterMutant[] = [
  ...BACKUP_MUTANTS,
  ...DELETION_MUTANTS,
  ...DELETION_RECORD_MUTANTS,
  ...INTEGRITY_MUTANTS,
  ...LIVENESS_MUTANTS,
  ...PARKING_MUTANTS,
  ...QUARANTINE_MUTANTS,
  ...READ_CACHE_MUTANTS,
  {
    name: 'founder-removed-early',
    description: 'an initial member is removed before the first election, which needs its vote',
    patches: [{ file: 'src/cluster/metadata/first-quorum', find: '!hasHadLeader &&', replace: 'false &&' }],
    with: ['earlyMemberChange', 'slowDisk'],
    seed: 4
  },
  {
    name: 'replacement-published-early',
    description: 'the publication of a scheduled event stores the later event that has taken over its key',
    patches: [
      {
        file: 'src/eventstore/features/schedules/schedule-store',
        find: 'found.dueMs > atMs',
        replace: 'false'
      }
    ],
    invariant: 'definite refusals',
    with: ['scheduleKeys'],
    seed: 4
  },
  {
    name: 'erasure-forgotten',
    description: 'purging the keys of a deleted context also removes it from the list of pending erasures',
    patches: [{ file: 'src/eventstore/core/feature-set', find: 'KeyKind.erasure,', replace: '' }],
    with: ['contexts', 'powerLoss', 'schedules'],
    seed: 1
  },
  {
    name: 'no-residue-erasure',
    description: 'a deleted context is not erased from the journal and the state store',
    patches: [
      {
        file: 'src/eventstore/replica/removal/replica-eraser',
        find: 'task.isReady = true',
        replace: 'this.#tasks.clear()'
      }
    ],
    with: ['contexts', 'schedules'],
    seed: 4
  },
  {
    name: 'founding-ignores-callers',
    description:
      'an empty first node bootstraps a new cluster and keeps it, regardless of what its peers report',
    patches: [
      {
        file: 'src/cluster/membership/bootstrap-guard',
        find: 'if (member !== undefined)',
        replace: 'if (false)'
      },
      {
        file: 'src/cluster/membership/bootstrap-guard',
        find: 'if (unconfirmed.length > 0)',
        replace: 'if (false)'
      },
      {
        file: 'src/cluster/membership/bootstrap-guard',
        find: 'this.otherClusterNode === undefined',
        replace: 'true'
      }
    ],
    with: ['wipeFirst'],
    seed: 1
  },
  {
    name: 'no-quarantine',
    description: 'a replica that is removed from its node is erased instead of quarantined',
    patches: [
      { file: 'src/cluster/replicas/plan', find: 'if (isErased)', replace: 'if (!desired.isPreserved)' },
      // Without this patch, no SECONDARY is ever removed while it has the last copy; quarantine is only a second line of defense.
      { file: 'src/cluster/membership/join-handler', find: 'contexts.length > 0', replace: 'false' }
    ],
    invariant: 'last copy',
    with: ['lateVolume', 'tiering'],
    isExclusive: true,
    seed: 5
  },
  {
    name: 'volatile-commit',
    description: '_admin applies entries before its commit index is durable',
    patches: [
      {
        file: 'src/cluster/metadata/admin-group',
        find: 'needsDurableCommit: true',
        replace: 'needsDurableCommit: false'
      }
    ],
    with: ['earlyCrash', 'applications'],
    seed: 2
  },
  {
    name: 'no-leave-guard',
    description:
      'a SECONDARY is removed although it has the last copy of offloaded events, and its quarantine is never read',
    patches: [
      {
        file: 'src/cluster/cluster',
        find: 'this.retention.guard.lastCopyHolders(context, actual)',
        replace: '[]'
      },
      {
        file: 'src/eventstore/replica/detached/detached-reader',
        find: 'await this.#listDirectories(context)',
        replace: '[]'
      }
    ],
    with: ['tiering', 'members'],
    isExclusive: true,
    seed: 1
  },
  {
    name: 'secondary-on-bare-mount',
    description:
      'a SECONDARY that starts without its volumes rejoins automatically, and primaries offload to it',
    patches: [{ file: 'src/cluster/membership/join-handler', find: 'contexts.length > 0', replace: 'false' }],
    with: ['lateVolume', 'tiering'],
    isExclusive: true,
    seed: 3
  },
  {
    name: 'confirms-only-equal-files',
    description: 'a SECONDARY confirms a segment only if it has a file with the same boundaries',
    patches: [
      {
        file: 'src/cluster/tiering/replica-rpc',
        find: '(old.has(summary) ? old : views).verify',
        replace: 'old.verify'
      }
    ],
    with: ['segmentSizes', 'tiering', 'restart', 'kill'],
    seed: 2
  },
  {
    name: 'no-spare-segments',
    description: 'offloaded events are not read from preserved stores or from quarantine',
    patches: [
      {
        file: 'src/eventstore/replica/detached/detached-reader',
        find: 'await this.#listDirectories(context)',
        replace: '[]'
      }
    ],
    with: ['tiering', 'preserve', 'segmentSizes'],
    seed: 1
  },
  {
    name: 'early-deletion',
    description: 'events are deleted after a quarter of their retention time',
    patches: [
      {
        file: 'src/cluster/tiering/deletion-plan',
        find: 'oldestMark.atMs >= retentionMs && facts.policyAgeMs >= stabilityWindowMs(retentionMs)',
        replace: 'oldestMark.atMs >= retentionMs / 4'
      }
    ],
    with: ['deletion'],
    seed: 5
  },
  {
    name: 'no-spare-sources',
    description: 'a repair does not read the preserved stores and the quarantine of other nodes',
    patches: [
      { file: 'src/cluster/repair/cluster-repair', find: '[...records, ...detached]', replace: 'records' }
    ],
    with: ['bitFlips', 'preserve', 'members'],
    isExclusive: true,
    seed: 2
  },
  {
    name: 'unsynced-segments',
    description: 'a checkpoint does not fsync the event files before it releases the journal',
    patches: [{ file: 'src/eventstore/core/checkpointer', find: 'await cut.sync()', replace: '' }],
    with: [],
    seed: 1
  },
  {
    name: 'fsync-retried',
    description: 'a failed fsync of an event file is retried, and the data is then considered durable',
    patches: [
      {
        file: 'src/storage/segments/write/segment-writer',
        find: 'await segment.writer.sync()',
        replace: 'await segment.writer.sync().catch(() => segment.writer.sync().catch(() => {}))'
      }
    ],
    with: ['failingVolume'],
    seed: 25
  },
  {
    name: 'volume-failure-is-fatal',
    description: 'an I/O error in the directory of one context terminates the process at the next checkpoint',
    patches: [
      {
        file: 'src/eventstore/core/checkpointer',
        find: '!(error instanceof StorageIoError)',
        replace: 'true'
      }
    ],
    with: ['failingVolume'],
    seed: 2
  },
  {
    name: 'erasure-skips-journal',
    description: 'a compaction leaves the old content of transformed events in the journal',
    patches: [
      {
        file: 'src/eventstore/features/transformations/transformation-worker',
        find: 'await options.sequencer.beginErasure?.(options.group)',
        replace: 'undefined'
      }
    ],
    with: ['transformations'],
    seed: 4
  },
  ...MASKING_MUTANTS,
  ...OUTCOME_MUTANTS,
  ...RECEIPT_MUTANTS,
  ...PLUGIN_MUTANTS
]
