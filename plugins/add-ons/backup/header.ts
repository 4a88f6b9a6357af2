import { type ErasureTrace, erasureTraceOf } from '../../../src/eventstore/index.js'
import { bytesOf, contextFiles, type Manifest } from './manifest.js'

/** What it takes to list a backup, and to order it among others. In a bucket, it is stored as JSON at the start of the manifest. */
export interface BackupHeader
  extends Pick<Manifest, 'format' | 'version' | 'node' | 'owner' | 'takenAtMs' | 'gaps' | 'removedContexts'> {
  readonly isSealed?: boolean
  /** Set by the reader, and not stored. */
  readonly needsFormerKey?: boolean
  /** The log index of `_admin`. */
  readonly adminIndex: number
  /** The size of all files. */
  readonly bytes: number
  /** `index` is the context's log index. */
  readonly contexts: readonly { name: string; group: number; index: number; nextToken: number }[]
  /** One for each context. Absent if the header had no room for them. */
  readonly traces?: readonly ErasureTrace[]
}

export function headerOf(manifest: Manifest): BackupHeader {
  const { format, version, node, owner, takenAtMs, gaps, removedContexts, admin, contexts } = manifest
  return {
    format,
    version,
    node,
    owner,
    takenAtMs,
    gaps,
    ...(removedContexts && { removedContexts }),
    isSealed: manifest.dataKeys !== undefined,
    adminIndex: admin.position.index,
    bytes: bytesOf(contexts.flatMap(contextFiles)),
    contexts: contexts.map(({ name, group, position, checkpoint }) => ({
      name,
      group,
      index: position.index,
      nextToken: checkpoint.segments.nextToken
    })),
    traces: contexts.map(({ name, checkpoint, segments }) =>
      erasureTraceOf(
        name,
        checkpoint,
        segments.map(({ summary }) => summary)
      )
    )
  }
}

export function clusterOf({ owner }: Pick<BackupHeader, 'owner'>): string {
  return owner.split('/')[0]!
}

/**
 * Orders the backups of one cluster from the newest to the oldest. The logs decide, because a clock may have been wrong. The time matters
 * only between backups with the same content.
 */
export function newestFirst(a: BackupHeader, b: BackupHeader): number {
  const indexes = new Map(a.contexts.map(({ group, index }) => [group, index]))
  const entriesAhead = b.contexts.reduce(
    (sum, { group, index }) => sum + index - (indexes.get(group) ?? index),
    0
  )
  return b.adminIndex - a.adminIndex || entriesAhead || b.takenAtMs - a.takenAtMs
}
