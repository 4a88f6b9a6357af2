import { basename, join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { FileSystem } from '../../../storage/index.js'
import type { ContextDefinition } from '../event-store-options.js'
import { readJsonFile, writeJsonFile } from './json-file.js'

/** Name of the label in the directory of a replica. */
export const LABEL_FILE = 'replica.json'
const NEXT_LABEL_FILE = 'replica.json.next'

/** Says whose event files a directory holds, when the state store and the cluster metadata no longer do. */
export interface ReplicaLabel {
  /** Together with `contextId`, this identifies a context among all that ever existed. */
  readonly cluster: string
  readonly contextId: number
  readonly name: string
  /** As in `ContextDefinition`. */
  readonly directory: string
  /** This node's member id in the context's group. */
  readonly member?: number | undefined
}

interface Location {
  readonly fs: FileSystem
  readonly directory: string
}

/**
 * Returns the label of a directory. A label can lead to erasure, so it counts only if its checksum is right and the directory still has the
 * name for which it was written: a copy that an operator has made under another name is nobody's replica.
 */
export async function readLabel(location: Location): Promise<ReplicaLabel | undefined> {
  const label = await readMovedLabel(location)
  return label && [label.directory, `context.${label.directory}`].includes(basename(location.directory))
    ? label
    : undefined
}

/** Returns the label of a directory that the node itself has renamed. */
export async function readMovedLabel({ fs, directory }: Location): Promise<ReplicaLabel | undefined> {
  const stored = (await readJsonFile(fs, join(directory, LABEL_FILE))) ?? {}
  const { checksum, ...label } = stored as ReplicaLabel & { readonly checksum?: number }
  return checksum === checksumOf(label) ? label : undefined
}

/** Labels a directory as this member's replica of a context. Does nothing if the definition names no cluster. */
export async function labelReplica(
  location: Location,
  { cluster, contextId, name, directory }: ContextDefinition,
  member: number | undefined
): Promise<void> {
  if (cluster !== undefined) await writeLabel(location, { cluster, contextId, name, directory, member })
}

/** Writes the label durably, unless the directory has the same one. An earlier label of the same context survives a failure or a crash. */
export async function writeLabel(location: Location, label: ReplicaLabel): Promise<void> {
  const found = await readLabel(location)
  if (JSON.stringify(found) === JSON.stringify(label)) return
  const { fs, directory } = location
  const stored = { ...label, checksum: checksumOf(label) }
  if (found?.contextId !== label.contextId) return writeJsonFile(fs, join(directory, LABEL_FILE), stored)
  await writeJsonFile(fs, join(directory, NEXT_LABEL_FILE), stored)
  await fs.rename(join(directory, NEXT_LABEL_FILE), join(directory, LABEL_FILE))
  await fs.syncDirectory(directory)
}

/** Removes the label durably, and the directory if nothing else is in it. */
export async function removeLabel({ fs, directory }: Location): Promise<void> {
  if (!(await fs.isDirectory(directory))) return
  if (await fs.exists(join(directory, NEXT_LABEL_FILE))) await fs.remove(join(directory, NEXT_LABEL_FILE))
  await fs.remove(join(directory, LABEL_FILE))
  await fs.syncDirectory(directory)
  await fs.removeIfEmpty(directory)
}

function checksumOf(label: ReplicaLabel): number {
  return crc32(JSON.stringify(label))
}
