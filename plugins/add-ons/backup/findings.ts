import type { FindingDeclaration } from '../../../src/kernel/index.js'

/** The kinds of problem that `health.ts` reports. */
export const FINDINGS = {
  backupFailed: {
    meaning:
      "The node's last backup failed, is not current, or could not remove older ones. Also reported if a scheduled backup failed, was missed or was skipped, until a later one succeeds.",
    remedy:
      'Fix the cause that `/actuator/health/backup` shows on that node, and [back it up](../how-to/back-up.md) again. The node retries a scheduled backup by itself.'
  },
  backupUnsealed: {
    meaning:
      'A schedule from release 0.5 goes on writing to its bucket without a key. Whoever can read the bucket has your data, and whoever can write to it controls a restored cluster.',
    remedy:
      '[Set a backup key](../how-to/back-up-to-a-bucket.md), or accept the risk with `myelin.backup.allow-unsealed=true`.'
  },
  backupOverdue: {
    meaning:
      'No node has backed up a context within `myelin.backup.age-max`, or there has never been a backup.',
    remedy: 'Check the backup job, and [back up](../how-to/back-up.md) a node that stores the context.'
  }
} satisfies Record<string, FindingDeclaration>
