import assert from 'node:assert'
import { basename, dirname } from 'node:path'
import type { FileSystem, OpenFile } from './file-system.js'
import { parseSegmentFileName } from './segments/segment.js'
import type { SegmentCheckpoint } from './segments/types.js'

// This is the only module that unlinks, truncates or replaces event files. The rest of the event store uses a file system that rejects
// those operations (`protectEventFiles`). Data is quarantined unless there is evidence that it can safely be destroyed (ADR 25).

export type DeletionEvidence =
  /** The file is in the staging directory of a state transfer, so it was never part of a replica. */
  | { readonly kind: 'staging' }
  /** The data lies beyond this checkpoint, and the journal has been verified to contain it. */
  | { readonly kind: 'journaled'; readonly checkpoint: SegmentCheckpoint }
  /** Other files on this node, verified and fsynced, hold the same records or the result of a committed transformation of them. */
  | { readonly kind: 'successor' }
  /** The `nodes` that must retain this token range have each just verified their own replica of it. */
  | { readonly kind: 'attested'; readonly nodes: readonly string[]; readonly required: number }
  /** The file ends before `nextToken`, and a committed entry has deleted all events before `deletedBefore`. */
  | { readonly kind: 'expired'; readonly nextToken: number; readonly deletedBefore: number }
  /** The file has been read and contains no events. */
  | { readonly kind: 'empty' }
  /** An operator has deleted the context, purged the quarantine entry, or asked to repeat the unfinished restore that wrote the file. */
  | { readonly kind: 'ordered' }

type Operation =
  | { readonly kind: 'unlink' | 'replace'; readonly path: string }
  | { readonly kind: 'truncate'; readonly path: string; readonly length: number }

/** Matches the name of a state transfer's staging directory, which is a subdirectory of the replica's directory. */
export const STAGING_DIRECTORY = /^incoming-\d+$/

const unprotectedFileSystems = new WeakMap<FileSystem, FileSystem>()
const unprotectedFiles = new WeakMap<OpenFile, OpenFile>()

/** Unlinks an event file if it exists. Throws an AssertionError, and changes nothing, unless the evidence covers the operation. */
export function unlinkEventFile(fs: FileSystem, path: string, evidence: DeletionEvidence): Promise<void> {
  assertJustified({ kind: 'unlink', path }, evidence)
  return (unprotectedFileSystems.get(fs) ?? fs).remove(path)
}

/** Renames `from` over the event file at `path`. Throws like `unlinkEventFile`. The caller must fsync the directory. */
export function replaceEventFile(
  fs: FileSystem,
  { from, path }: { readonly from: string; readonly path: string },
  evidence: DeletionEvidence
): Promise<void> {
  assertJustified({ kind: 'replace', path }, evidence)
  return (unprotectedFileSystems.get(fs) ?? fs).rename(from, path)
}

/** Truncates an event file to `length` bytes. Throws like `unlinkEventFile`. */
export function truncateEventFile(file: OpenFile, length: number, evidence: DeletionEvidence): Promise<void> {
  assertJustified({ kind: 'truncate', path: file.path, length }, evidence)
  return (unprotectedFiles.get(file) ?? file).truncate(length)
}

export function isDeletionJustified(evidence: DeletionEvidence, operation: Operation): boolean {
  switch (evidence.kind) {
    case 'staging':
      return STAGING_DIRECTORY.test(basename(dirname(operation.path)))
    case 'journaled': {
      const { segment, length } = evidence.checkpoint
      const firstToken = Number.parseInt(basename(operation.path), 10)
      const remainingBytes = operation.kind === 'truncate' ? operation.length : 0
      return firstToken > segment || (firstToken === segment && remainingBytes >= length)
    }
    case 'successor':
      return operation.kind !== 'truncate'
    case 'attested':
      return evidence.required > 0 && new Set(evidence.nodes).size >= evidence.required
    case 'expired':
      return operation.kind === 'unlink' && evidence.nextToken <= evidence.deletedBefore
    case 'empty':
    case 'ordered':
      return operation.kind === 'unlink'
  }
}

/**
 * Returns a view of the file system that protects segment files with this suffix. A protected file cannot be unlinked, truncated or
 * replaced by a rename. It can be renamed only to another segment name. Only the functions in this module can bypass the protection.
 */
export function protectEventFiles(fs: FileSystem, suffix: string): FileSystem {
  const isEventFile = (path: string) => parseSegmentFileName(basename(path), suffix) !== undefined
  const view: FileSystem = {
    open: (path, mode) =>
      mode !== 'read' && isEventFile(path) ? fs.open(path, mode).then(protectFile) : fs.open(path, mode),
    exists: path => fs.exists(path),
    isDirectory: path => fs.isDirectory(path),
    list: directory => fs.list(directory),
    createDirectory: path => fs.createDirectory(path),
    rename: async (from, to) => {
      assert(!isEventFile(from) || isEventFile(to), bypassMessage('hide', from))
      assert(!isEventFile(to) || !(await fs.exists(to)), bypassMessage('replace', to))
      await fs.rename(from, to)
    },
    remove: async path => {
      assert(!isEventFile(path), bypassMessage('unlink', path))
      await fs.remove(path)
    },
    removeIfEmpty: directory => fs.removeIfEmpty(directory),
    syncDirectory: path => fs.syncDirectory(path),
    freeBytes: path => fs.freeBytes(path),
    realPath: async path => fs.realPath?.(path)
  }
  unprotectedFileSystems.set(view, unprotectedFileSystems.get(fs) ?? fs)
  return view
}

function protectFile(file: OpenFile): OpenFile {
  const view: OpenFile = {
    path: file.path,
    size: () => file.size(),
    read: (target, position) => file.read(target, position),
    write: (buffers, position) => file.write(buffers, position),
    writeNow: (buffers, position) => file.writeNow(buffers, position),
    sync: () => file.sync(),
    syncNow: () => file.syncNow(),
    truncate: async () => assert.fail(bypassMessage('truncate', file.path)),
    close: () => file.close()
  }
  unprotectedFiles.set(view, unprotectedFiles.get(file) ?? file)
  return view
}

function assertJustified(operation: Operation, evidence: DeletionEvidence): void {
  assert(
    isDeletionJustified(evidence, operation),
    `Refusing to ${operation.kind} ${operation.path}: the evidence ${JSON.stringify(evidence)} does not cover this operation. Please report this bug`
  )
}

function bypassMessage(action: string, path: string): string {
  return `Refusing to ${action} the event file ${path} without evidence. Please report this bug`
}
