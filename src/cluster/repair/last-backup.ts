import { token } from '../../kernel/index.js'
import type { BackupLocation } from '../rpc/protocol.js'

/** Tells the cluster where this node's last backup is, so that a remedy can name it as a repair source. */
export interface LastBackup {
  /** Returns the last backup, or undefined if there is none or if it lacks the context with this Raft group. */
  of(group: number): BackupLocation | undefined
}

export const LastBackup = token<LastBackup>('cluster/LastBackup@1')
