import { join } from 'node:path'
import { BackedUpMetadata } from '../../../../src/cluster/index.js'
import {
  type ContextStore,
  type CopyOrigin,
  type EventStore,
  firstTokenOfCheckpoint,
  type PortableCheckpoint
} from '../../../../src/eventstore/index.js'
import { reasonOf } from '../../../../src/kernel/index.js'
import { readRecords, type SegmentSummary, segmentFileName } from '../../../../src/storage/index.js'
import { BackupFileRestorer, corruptBackupError, type RestoreTarget } from '../backup-file-restorer.js'
import { fileProblem, type ThrottleHook, throttleChunks, writeFile } from '../files.js'
import { type BackupStorage, repositoryOf } from '../repository/locations.js'
import { openBackup, requireTrust } from '../verify.js'

export interface OriginDeps extends Omit<BackupStorage, 'clock'> {
  readonly eventStore: EventStore
  readonly target: RestoreTarget
  /** An existing directory, which holds one segment at a time. */
  readonly scratch: string
  readonly pause: ThrottleHook
  readonly signal: AbortSignal
}

export interface BackupOrigin extends CopyOrigin {
  readonly dcb: boolean
  readonly properties: Readonly<Record<string, string>>
  readonly takenAtMs: number
  readonly cluster: string | undefined
  readonly group: number
}

export interface LiveOrigin extends CopyOrigin {
  readonly dcb: boolean
  readonly store: ContextStore
  close(): Promise<void>
}

/** Opens one context of a backup. A segment is verified only when it is read, so most of those after the cut need not be intact. */
export async function openBackupOrigin(
  deps: OriginDeps,
  directory: string,
  name: string
): Promise<BackupOrigin> {
  const { fs, target, pause, signal } = deps
  const backup = await openBackup(repositoryOf({ ...deps, isUnbounded: true }, directory, signal), directory)
  requireTrust(backup, deps.keyring)
  const { manifest } = backup
  const saved = manifest.contexts.find(context => context.name === name)
  if (saved === undefined)
    throw new Error(
      `The backup has no context ${name}: choose from ${manifest.contexts.map(context => context.name).join(', ')}`
    )
  const files = new BackupFileRestorer({ ...backup, fs, target, names: new Map([[name, name]]) })
  const { cluster, contexts } = new BackedUpMetadata(manifest.admin).state
  return {
    ...saved,
    ...eventsOf(deps, saved, async (file, scratchPath) => {
      await writeFile(fs, scratchPath, throttleChunks(backup.repository.read(backup, file), pause)).catch(
        error => {
          throw corruptBackupError(directory, `${file.path} ${fileProblem(error)}`)
        }
      )
      return scratchPath
    }),
    keys: () => files.mergedKeys(saved, { fs, pause, pathPrefix: join(deps.scratch, 'changes') }),
    dcb: contexts.some(({ group, dcb }) => group === saved.group && dcb),
    properties: contexts.find(({ group }) => group === saved.group)?.metaData ?? {},
    takenAtMs: manifest.takenAtMs,
    cluster
  }
}

/** Pins a checkpoint of this node's replica that has every acknowledged write. Rejects if the context has no leader. The caller closes it. */
export async function openLiveOrigin(deps: OriginDeps, name: string): Promise<LiveOrigin> {
  const { fs, eventStore, pause } = deps
  const { checkpointer } = eventStore
  const store = eventStore.get(name)
  const { sequencer, group } = store.options
  const refuse = (reason: string): never => {
    throw new Error(`This node cannot copy context ${name}: ${reason}. See "myelin status"`)
  }
  await sequencer.readBarrier?.(group)?.catch(error => refuse(reasonOf(error)))
  const { index } = sequencer.applied(group)
  await checkpointer.advanceTo(group, index)
  let problem = 'it cannot write a checkpoint'
  const pinned = await checkpointer.runExclusive(() =>
    eventStore.pin([store.options], (_, reason) => {
      problem = reason
    })
  )
  const [context] = pinned.contexts
  if (context === undefined || context.position.index < index) {
    await pinned.close()
    return refuse(problem)
  }
  return {
    ...context,
    ...eventsOf(deps, context, async ({ path, fetch }, scratchPath) => {
      if (fetch === undefined) return path
      await writeFile(fs, scratchPath, throttleChunks(fetch(0), pause))
      return scratchPath
    }),
    async *keys() {
      for await (const { items } of pinned.keys.chunks(pause)) yield items
    },
    dcb: store.options.dcb === true,
    store,
    close: () => pinned.close()
  }
}

/** `fetch` returns the path of a local file with the segment. It may create one at `scratchPath`. */
function eventsOf<File extends { readonly summary: SegmentSummary }>(
  { fs, scratch, target, pause }: OriginDeps,
  { checkpoint, segments }: { readonly checkpoint: PortableCheckpoint; readonly segments: readonly File[] },
  fetch: (file: File, scratchPath: string) => Promise<string>
): Pick<CopyOrigin, 'firstToken' | 'segments' | 'read'> {
  const firstToken = firstTokenOfCheckpoint(checkpoint)
  const files = new Map(segments.map(file => [file.summary, file]))
  return {
    firstToken,
    segments: [...files.keys()].filter(({ segment, nextToken }) => nextToken > Math.max(segment, firstToken)),
    async read(summary, consume) {
      const scratchPath = join(scratch, segmentFileName(summary.segment, target.suffix))
      await readRecords(fs, await fetch(files.get(summary)!, scratchPath), summary, async records => {
        await consume(records)
        await pause()
      })
      await fs.remove(scratchPath)
    }
  }
}
