import semver from 'semver'
import { ADMIN_CONTEXT, BackedUpMetadata, isValidName } from '../../../src/cluster/index.js'
import { BACKUP_SUFFIX, builtInSchema, firstTokenOfCheckpoint } from '../../../src/eventstore/index.js'
import { readProduct } from '../../../src/kernel/index.js'
import { segmentFileName } from '../../../src/storage/index.js'
import { findSchemaViolation, type JsonSchema } from '../../../src/wire/index.js'
import type { BackupHeader } from './header.js'
import {
  CONTEXTS_DIRECTORY,
  type ContextManifest,
  contextFiles,
  FORMAT_VERSION,
  flatName,
  type Manifest
} from './manifest.js'
import { FormatSchema, HeaderSchema, ManifestSchema } from './manifest-schema.js'

/** A real manifest is less than ten levels deep. A much deeper one would overflow the stack when it is compared or stored. */
const DEPTH_MAX = 32
const QUOTED_CHARACTERS_MAX = 200
/** The oldest version whose backups this one reads (ADR 51). */
const VERSION_MIN = '0.5.0-0'

/**
 * Returns `json` as a manifest, or throws an error that names its first invalid field. Unless the backup is sealed, anyone who can edit the
 * file can recompute its checksum. A valid manifest names only files inside the backup, and gives each context its own directory and ids.
 */
export async function validateManifest(json: unknown, directory: string): Promise<Manifest> {
  await validate(json, ManifestSchema, directory)
  const [problem] = findInconsistencies(json as Manifest)
  if (problem !== undefined) throw invalidManifestError(directory, problem)
  return json as Manifest
}

/** Like `validateManifest`, for the header of a manifest in a bucket. */
export async function validateHeader(json: unknown, directory: string): Promise<BackupHeader> {
  await validate(json, HeaderSchema, directory)
  return json as BackupHeader
}

async function validate(json: unknown, schema: JsonSchema, directory: string): Promise<void> {
  const requireSchema = async (schema: JsonSchema) => {
    const violation = await findSchemaViolation(schema, json)
    if (violation === undefined) return
    const where = violation.path === '' ? 'it' : quote(violation.path)
    throw invalidManifestError(directory, `${where} ${violation.problem}`)
  }
  await requireSchema(FormatSchema)
  const { format, version: written } = json as Manifest
  if (semver.valid(written) === null)
    throw invalidManifestError(directory, `${quote(written)} is not a version`)
  const { version } = readProduct()
  if (format > FORMAT_VERSION || semver.gt(written, version))
    throw new Error(
      `The backup in ${directory} was written by Myelin ${written}, but this is version ${version}: use ${written} or later`
    )
  if (semver.lt(written, VERSION_MIN))
    throw new Error(
      `The backup in ${directory} was written by Myelin ${written}, and this version reads only the backups of 0.5 and later. Restore it with the version that wrote it, and upgrade one release at a time`
    )
  if (isDeeperThan(DEPTH_MAX, json)) throw invalidManifestError(directory, 'it is nested too deeply')
  await requireSchema(schema)
}

function invalidManifestError(directory: string, problem: string): Error {
  return new Error(`The manifest in ${directory} is invalid: ${problem}. Use another backup`)
}

function* findInconsistencies({ admin, contexts }: Manifest): Generator<string> {
  const { state } = new BackedUpMetadata(admin)
  const { featureVersionMax } = builtInSchema()
  if (
    (admin.position.membership?.rules ?? 1) > BackedUpMetadata.featureVersionMax ||
    contexts.some(({ position }) => (position.membership?.rules ?? 1) > featureVersionMax)
  )
    yield 'it requires a feature version that this release does not support'
  const groups = new Set(state.groups.map(({ name }) => name))
  for (const name of groups)
    if (name !== ADMIN_CONTEXT && !isValidName(name))
      yield `${quote(name)} is not a valid name for a replication group`
  for (const { name, directory, contextId, group, replicationGroup } of state.contexts) {
    if (!isValidName(name)) yield `${quote(name)} is not a valid name for a context`
    // A context keeps its directory in a switch-over.
    const isRenamed = state.renamedDirectories?.some(renamed => renamed.directory === directory)
    const namedAfter = isRenamed ? /^(?:context\.(?=[a-z]))?([^.]*)/i.exec(directory)![1]! : name
    if (!isDirectoryOf(isValidName(namedAfter) ? namedAfter : name, directory))
      yield `the path ${quote(directory)} is not a directory of context ${name}`
    if (Math.max(contextId, group) >= state.nextId) yield `context ${name} has an id that was never assigned`
    if (replicationGroup === ADMIN_CONTEXT || !groups.has(replicationGroup))
      yield `context ${name} cannot be in the replication group ${quote(replicationGroup)}`
  }
  yield* findDuplicates(
    'replication groups have the name',
    state.groups.map(({ name }) => name)
  )
  for (const list of [state.contexts, contexts])
    yield* findDuplicates(
      'contexts have the name',
      list.map(({ name }) => name)
    )
  yield* findDuplicates(
    'contexts have the id',
    state.contexts.map(({ contextId }) => contextId)
  )
  yield* findDuplicates(
    'contexts have the Raft group',
    state.contexts.map(({ group }) => group)
  )
  // Some file systems ignore case, and a node adds the prefix if a directory's name is taken.
  yield* findDuplicates(
    'contexts have the directory',
    state.contexts.map(({ directory }) => directory.toLowerCase().replace(/^context\.(?=[a-z])/, ''))
  )
  const records = new Map(state.contexts.map(record => [record.name, record]))
  for (const context of contexts) {
    const record = records.get(context.name)
    if (record?.group === context.group) yield* findFileInconsistencies(context, record.directory)
    else
      yield `the cluster metadata has no context ${quote(context.name)} with the Raft group ${context.group}`
  }
}

function* findFileInconsistencies(context: ContextManifest, directory: string): Generator<string> {
  const { name, segments, keys, indexes = [], checkpoint } = context
  const expected = [
    ...segments.map(({ summary }) => segmentFileName(summary.segment, BACKUP_SUFFIX)),
    ...keys.map(({ path }, i) => /\/(\d{1,15}\.keys)$/.exec(path)?.[1] ?? `${i}.keys`),
    ...indexes.map(flatName)
  ].map(file => `${CONTEXTS_DIRECTORY}/${directory}/${file}`)
  for (const [i, { path }] of contextFiles(context).entries())
    if (path !== expected[i]) yield `the path ${quote(path)} should be ${expected[i]}`
  yield* findDuplicates('files have the path', expected)
  for (const [i, { path, bytes, summary }] of segments.entries()) {
    if (bytes !== summary.fileLength || bytes < summary.dataLength) yield `the sizes of ${path} do not agree`
    const next = segments[i + 1]?.summary.segment
    if (next !== undefined && (next !== summary.nextToken || next <= summary.segment))
      yield `the event files of ${name} are not consecutive after ${path}`
  }
  const { segment, nextToken, fileLength, recordsCrc } = segments.at(-1)!.summary
  const end = checkpoint.segments
  if (
    segment !== end.segment ||
    nextToken !== end.nextToken ||
    fileLength !== end.length ||
    recordsCrc !== end.recordsCrc
  )
    yield `the event files of ${name} do not end at its checkpoint`
  const firstToken = firstTokenOfCheckpoint(checkpoint)
  if (firstToken < segments[0]!.summary.segment || firstToken > nextToken)
    yield `the event files of ${name} do not contain its first event`
  // These fields describe a node's own files, and would redirect the restored node to other keys and directories.
  if ('keySpace' in checkpoint || 'installed' in checkpoint)
    yield `the checkpoint of ${name} has fields that are local to a node`
}

/** A directory is the context's name, with an optional prefix and generation. In upgraded data, the generation can be any text. */
function isDirectoryOf(context: string, directory: string): boolean {
  return [context, `context.${context}`].some(
    base => directory.startsWith(base) && /^(\.[\w ()[\]{}]{1,64})?$/.test(directory.slice(base.length))
  )
}

function* findDuplicates(what: string, values: readonly (string | number)[]): Generator<string> {
  const seen = new Set<string | number>()
  for (const value of values) {
    if (seen.has(value)) yield `two ${what} ${value}`
    seen.add(value)
  }
}

function isDeeperThan(depth: number, value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  return depth === 0 || Object.values(value).some(item => isDeeperThan(depth - 1, item))
}

/** Quotes untrusted text for a terminal. */
function quote(text: string): string {
  return JSON.stringify(text.slice(0, QUOTED_CHARACTERS_MAX))
}
