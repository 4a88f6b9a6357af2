import { createHash } from 'node:crypto'
import type { BackupFile, Manifest } from '../../../../plugins/add-ons/backup/manifest.js'
import { firstTokenOfCheckpoint } from '../../../../src/eventstore/index.js'
import type { FaultyFile } from '../../../../src/storage/testing/faulty-file.js'
import type { FaultyFileSystem } from '../../../../src/storage/testing.js'
import { intactFrames } from '../oracle/event-parser.js'

/** A complete backup, parsed from the durable bytes on its volume without using the production readers. */
export interface ParsedBackup {
  readonly folder: string
  readonly manifest: Manifest
  readonly contexts: readonly ParsedContext[]
}

export interface ParsedContext {
  readonly name: string
  readonly group: number
  /** Whether all of its files match the manifest, so that it can be restored. */
  readonly isIntact: boolean
  /** The token of each event by id, in order, excluding events that retention had deleted. Empty unless the context is intact. */
  readonly tokens: ReadonlyMap<number, number>
}

/** Returns the complete backups directly under a directory, keyed by path. */
export function parseBackups(volume: FaultyFileSystem, directory: string): Map<string, ParsedBackup> {
  const backups = new Map<string, ParsedBackup>()
  for (const [path, file] of volume.files) {
    if (!path.startsWith(`${directory}/`) || !path.endsWith('/manifest')) continue
    const folder = path.slice(0, -'/manifest'.length)
    const manifest = volume.files.has(`${folder}/incomplete`) ? undefined : manifestIn(file)
    if (manifest !== undefined)
      backups.set(folder, { folder, manifest, contexts: parseContexts(volume, folder, manifest) })
  }
  return backups
}

function parseContexts(volume: FaultyFileSystem, folder: string, { contexts }: Manifest): ParsedContext[] {
  const find = ({ path }: BackupFile) => {
    const file = volume.files.get(`${folder}/${path}`)
    return file && factsOf(file)
  }
  return contexts.map(({ name, group, checkpoint, segments, keys }) => {
    const isIntact = [...segments, ...keys].every(file => find(file)?.sha256 === file.sha256)
    const tokens = (isIntact ? segments : [])
      .flatMap(file => find(file)!.ids.map((id, i) => [id, file.summary.segment + i] as const))
      .filter(([, token]) => token >= firstTokenOfCheckpoint(checkpoint))
    return { name, group, isIntact, tokens: new Map(tokens) }
  })
}

const factsOf = cached(bytes => ({ sha256: sha256Of(bytes), ids: intactFrames(bytes).map(({ id }) => id) }))

/** Parses a manifest, which is a line with the SHA-256 of the rest of the file, followed by JSON. */
const manifestIn = cached(bytes => {
  const json = bytes.subarray(bytes.indexOf('\n') + 1)
  return String(bytes).startsWith(`${sha256Of(json)}\n`) ? (JSON.parse(String(json)) as Manifest) : undefined
})

function sha256Of(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex')
}

function cached<T>(parse: (bytes: Buffer) => T): (file: FaultyFile) => T {
  const results = new WeakMap<FaultyFile, { version: number; result: T }>()
  return file => {
    if (results.get(file)?.version !== file.version)
      results.set(file, { version: file.version, result: parse(file.syncedContent) })
    return results.get(file)!.result
  }
}
