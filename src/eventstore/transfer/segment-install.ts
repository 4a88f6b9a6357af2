import { join } from 'node:path'
import {
  type FileSystem,
  parseSegmentFileName,
  removeSegments,
  type SegmentCheckpoint,
  STAGING_DIRECTORY,
  segmentFileName
} from '../../storage/index.js'

export interface SegmentPlace {
  readonly fs: FileSystem
  /** Directory of the context. */
  readonly directory: string
  readonly suffix: string
}

/**
 * Stored in a checkpoint whose state came from a peer. The files were received in a separate directory, and some may still have to be moved
 * to the directory of the context.
 */
export interface InstalledSegments {
  /** Name below the directory of the context. */
  readonly directory: string
  /** First tokens of all segments of the state. */
  readonly segments: readonly number[]
  /** Those of them that are taken from the folder `RETURNED`. */
  readonly returned?: readonly number[]
}

/** The folder with the files that a member has brought back from a preserved store. */
export const RETURNED = 'returned'

const INCOMING = 'incoming-'

export function incomingName(number: number): string {
  return INCOMING + number
}

/** The number for the next incoming directory. It differs from the one that the checkpoint names. */
export function nextIncoming(installed: InstalledSegments | undefined): number {
  return installed === undefined ? 1 : Number(installed.directory.slice(INCOMING.length)) + 1
}

/**
 * Moves the files of an installed state to the directory of the context, and removes event files that are not part of this state. The state
 * is already valid, because the checkpoint is stored. So this can run again after a crash, and has no effect once it is finished.
 */
export async function finishInstall(
  place: SegmentPlace,
  { installed, segments }: { readonly installed?: InstalledSegments; readonly segments: SegmentCheckpoint }
): Promise<void> {
  if (installed === undefined) return
  const { fs, directory, suffix } = place
  const incoming = join(directory, installed.directory)
  for (const name of await fs.list(incoming)) await fs.rename(join(incoming, name), join(directory, name))
  const known = new Set(installed.segments)
  for (const segment of installed.returned ?? []) {
    const name = segmentFileName(segment, suffix)
    const path = join(directory, RETURNED, name)
    if (await fs.exists(path)) await fs.rename(path, join(directory, name))
  }
  for (const name of await fs.list(directory)) {
    const token = parseSegmentFileName(name, suffix)
    if (token === undefined || known.has(token) || token < installed.segments[0]!) continue
    // These segments were begun after the install. If the log has lost their events, they are restored from these files.
    if (token >= segments.nextToken) continue
    await fs.remove(join(directory, name))
  }
  await fs.syncDirectory(directory)
  await removeIncoming(place)
}

/** Removes the incoming directories of finished and interrupted transfers. */
export async function removeIncoming({ fs, directory, suffix }: SegmentPlace): Promise<void> {
  for (const name of await fs.list(directory)) {
    if (isIncoming(name))
      await removeSegments({ fs, directory: join(directory, name), suffix }, { kind: 'staging' })
  }
}

export function isIncoming(name: string): boolean {
  return STAGING_DIRECTORY.test(name)
}
