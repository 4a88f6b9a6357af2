import { join } from 'node:path'
import {
  type FileSystem,
  isStubFile,
  parseSegmentFileName,
  removeSegments,
  replaceEventFile,
  type SegmentCheckpoint,
  type SegmentDirectory,
  STAGING_DIRECTORY,
  segmentFileName,
  unlinkEventFile
} from '../../../storage/index.js'
import type { InstalledSegments } from '../../core/state-schema.js'
import { quarantineFiles, type StorageLocation } from '../detached/detached-replicas.js'
import { RETURNED_DIRECTORY } from '../directory/context-directories.js'

const INCOMING = 'incoming-'

export function stagingDirectoryName(number: number): string {
  return INCOMING + number
}

/** Returns the number for the next staging directory. The checkpoint may still refer to the previous one, so that number is not reused. */
export function nextStagingNumber(installed: InstalledSegments | undefined): number {
  return installed === undefined ? 1 : Number(installed.directory.slice(INCOMING.length)) + 1
}

/**
 * Moves the files of an installed state into the context's directory, and removes the event files that do not belong to that state. An old
 * file is quarantined rather than deleted if the new state has only stubs for some of its events. The checkpoint for the new state is
 * already durable, so this is idempotent and safe to retry after a crash.
 */
export async function finishInstall(
  location: StorageLocation,
  { installed, segments }: { readonly installed?: InstalledSegments; readonly segments: SegmentCheckpoint }
): Promise<void> {
  if (installed === undefined) return
  const { fs, directory, suffix } = location
  const pathOf = (segment: number, subdirectory = '') =>
    join(directory, subdirectory, segmentFileName(segment, suffix))
  const tokensIn = async (subdirectory: string) =>
    (await fs.list(join(directory, subdirectory))).flatMap(name => parseSegmentFileName(name, suffix) ?? [])
  const arriving = new Map<number, string>()
  for (const segment of await tokensIn(installed.directory))
    arriving.set(segment, pathOf(segment, installed.directory))
  for (const segment of installed.returned === undefined ? [] : await tokensIn(RETURNED_DIRECTORY))
    if (installed.returned!.includes(segment)) arriving.set(segment, pathOf(segment, RETURNED_DIRECTORY))

  const own = await tokensIn('')
  const retained = new Set(installed.segments.filter(segment => !arriving.has(segment)))
  // Only segments within the installed token range are removed. Earlier segments are left to retention. Later segments were written after
  // the install, and must stay because the log may have lost their events.
  const isOutgoing = (segment: number) =>
    arriving.has(segment) ||
    (!retained.has(segment) && segment >= installed.segments[0]! && segment < segments.nextToken)
  const hasStubBetween = async (from: number, to: number) => {
    for (const [i, segment] of installed.segments.slice(0, -1).entries()) {
      const overlaps = segment < to && installed.segments[i + 1]! > from
      if (overlaps && (await holdsNoEvents(fs, arriving.get(segment) ?? pathOf(segment)))) return true
    }
    return false
  }
  const irreplaceable: string[] = []
  for (const [i, segment] of own.entries()) {
    if (!isOutgoing(segment) || (await isStubFile(fs, pathOf(segment)))) continue
    if (await hasStubBetween(segment, own[i + 1] ?? segments.nextToken)) irreplaceable.push(pathOf(segment))
  }
  await quarantineFiles(location, 'replaced', irreplaceable)

  for (const segment of own.filter(segment => isOutgoing(segment) && !arriving.has(segment)))
    await unlinkEventFile(fs, pathOf(segment), { kind: 'successor' })
  for (const [segment, from] of arriving)
    await replaceEventFile(fs, { from, path: pathOf(segment) }, { kind: 'successor' })
  await fs.syncDirectory(directory)
  await removeStagingDirectories(location)
}

async function holdsNoEvents(fs: FileSystem, path: string): Promise<boolean> {
  return !(await fs.exists(path)) || isStubFile(fs, path)
}

/** Removes the staging directories of finished and interrupted transfers. */
export async function removeStagingDirectories({ fs, directory, suffix }: SegmentDirectory): Promise<void> {
  for (const name of await fs.list(directory)) {
    if (STAGING_DIRECTORY.test(name))
      await removeSegments({ fs, directory: join(directory, name), suffix }, { kind: 'staging' })
  }
}
