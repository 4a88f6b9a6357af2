import type { ClusterMutant } from './mutants.js'

const WRITER = 'plugins/add-ons/backup/create/backup-writer'
const DRAFT = 'plugins/add-ons/backup/repository/directory-draft'
const PLAN = 'plugins/add-ons/backup/create/prune-plan'

export const BACKUP_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'backup-hides-unreadable',
    description: 'a backup is reported as current although it omits a context whose events it could not read',
    patches: [{ file: WRITER, find: 'gaps.set(name, ', replace: 'void (name, ' }],
    invariant: 'current backup',
    with: ['backups', 'tiering', 'bitFlips', 'partition'],
    isExclusive: true,
    seed: 4
  },
  {
    name: 'backup-overwrites-links',
    description: 'a resumed backup overwrites files that it shares with earlier backups',
    patches: [
      {
        file: DRAFT,
        find: 'await writeFile(',
        replace: "await fs.open(target, 'write').then(file => file.truncate(0), () => {}); await writeFile("
      }
    ],
    invariant: 'backup retention',
    with: ['backups', 'interruptedBackups', 'transformations'],
    isExclusive: true,
    seed: 13
  },
  {
    name: 'keep-prunes-expired',
    description: '--keep removes the last backup of events deleted by retention, without being asked to',
    patches: [{ file: PLAN, find: 'policy.pruneExpired', replace: 'true' }],
    invariant: 'backup retention',
    with: ['backups', 'deletion', 'earlyDeletion'],
    isExclusive: true,
    seed: 12
  },
  {
    name: 'backup-without-barrier',
    description: 'a backup is reported as current although no quorum has confirmed a read index',
    patches: [
      {
        file: 'plugins/add-ons/backup/create/node-state',
        find: 'await sequencer.readBarrier?.(group)',
        replace: ''
      }
    ],
    invariant: 'current backup',
    with: ['backups', 'partition', 'clog'],
    seed: 1
  },
  {
    name: 'backup-of-old-checkpoint',
    description: 'a backup is reported as current although its checkpoint is older than the read index',
    patches: [
      { file: 'plugins/add-ons/backup/create/node-state', find: ' && position.index >= index', replace: '' }
    ],
    invariant: 'current backup',
    with: ['backups', 'fullDisk'],
    seed: 14
  },
  {
    name: 'backup-hides-unstored',
    description: 'a backup is reported as current although it omits contexts that its node does not store',
    patches: [
      { file: WRITER, find: "storedOnly && cause === 'notStored'", replace: "cause === 'notStored'" }
    ],
    invariant: 'current backup',
    with: ['backups', 'members'],
    seed: 2
  },
  {
    name: 'backup-copies-corruption',
    description: 'a backup does not verify the events that it has copied',
    patches: [
      {
        file: DRAFT,
        find: 'await check?.(readChunks(fs, target, await',
        replace: 'void (readChunks(fs, target, await'
      }
    ],
    invariant: 'current backup',
    with: ['backups', 'bitFlips'],
    seed: 3
  },
  {
    name: 'backup-links-corruption',
    description: 'a backup hard-links a file from an earlier backup without verifying it',
    patches: [
      {
        file: DRAFT,
        find: 'problem !== undefined',
        replace: 'false'
      }
    ],
    invariant: 'current backup',
    with: ['backups', 'corruptBackups'],
    seed: 2
  },
  {
    name: 'backup-unsynced-directory',
    description: 'a backup is marked complete before its context directories are fsynced',
    patches: [{ file: DRAFT, find: 'await fs.syncDirectory(absolute)', replace: '' }],
    invariant: 'backup retention',
    with: ['backups', 'interruptedBackups'],
    seed: 1
  },
  {
    name: 'keep-prunes-last-of-context',
    description: '--keep removes the last backup that contains a context',
    patches: [
      {
        file: PLAN,
        find: 'if (witnesses.length === 0)',
        replace: 'if (witnesses.length === 0) return; if (false)'
      }
    ],
    invariant: 'backup retention',
    with: ['backups', 'contexts'],
    seed: 1
  },
  {
    name: 'keep-prunes-last-current',
    description: '--keep removes the last current backup in favour of stale ones',
    patches: [{ file: PLAN, find: 'if (isCurrent(candidate) &&', replace: 'if (false &&' }],
    invariant: 'backup retention',
    with: ['backups', 'partition'],
    seed: 4
  },
  {
    name: 'keep-trusts-corruption',
    description: '--keep relies on other backups without verifying them',
    patches: [
      {
        file: 'plugins/add-ons/backup/create/prune-checks',
        find: '!this.#isIntact.get(identity)',
        replace: 'false'
      }
    ],
    invariant: 'backup retention',
    with: ['backups', 'corruptBackups', 'contexts'],
    seed: 16
  },
  {
    name: 'repair-ignores-generation',
    description: 'a repair does not find a context in a backup if an earlier context had the same name',
    patches: [
      {
        file: 'src/cluster/repair/cluster-repair',
        find: "'contexts', directory)",
        replace: "'contexts', name)"
      }
    ],
    invariant: 'restorable backup',
    with: ['repairFromBackup', 'contexts'],
    seed: 1
  }
]
