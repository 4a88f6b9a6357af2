import { join } from 'node:path'
import { Mutex } from '../../../kernel/index.js'
import {
  type EventSegments,
  isSameSegment,
  type KeyValueBatch,
  type KeyValueStore,
  type ManifestEntry,
  readFirstTransactionId,
  type SegmentDirectory,
  type SegmentSummary,
  segmentFileName
} from '../../../storage/index.js'
import { bucketRange, KeyKind, tokenKey } from './keys.js'
import { listKeys } from './purge.js'

/** The state store that holds a manifest, and the directory of the event files that the manifest describes. */
export interface ManifestLocation extends SegmentDirectory {
  readonly store: KeyValueStore
}

/** Manifest updates, keyed by the segment's first token. An empty list deletes the entry. */
type Changes = ReadonlyMap<number, readonly ManifestEntry[]>

/**
 * Records the expected content of each sealed segment of a replica. Because the manifest is in the state store and not in the files, it can
 * detect a missing, foreign or outdated file, and verify a repair. It is local to this node and is never sent to a peer.
 */
export class SegmentManifest {
  readonly #stored = new Map<number, readonly ManifestEntry[]>()
  /** Serializes updates and exchanges, so that an entry is never overwritten with an older one. */
  readonly #mutex = new Mutex()

  private constructor(
    private readonly location: ManifestLocation,
    readonly keySpace: number,
    /** The segments before this token are covered by a checkpoint. Later ones may be truncated and resealed at startup. */
    private durableBefore: number
  ) {}

  static async read(
    location: ManifestLocation,
    keySpace: number,
    activeSegment: number
  ): Promise<SegmentManifest> {
    const manifest = new SegmentManifest(location, keySpace, activeSegment)
    if (activeSegment === 0) return manifest
    for await (const [, value] of location.store.iterate(bucketRange(KeyKind.manifest, keySpace))) {
      const summaries = JSON.parse(value.toString('utf8')) as ManifestEntry[]
      manifest.#stored.set(summaries[0]!.segment, summaries)
    }
    return manifest
  }

  /** Durably writes the manifest for a key space that is not in use yet. Without a manifest, opening it would accept any files as valid. */
  static async create(
    store: KeyValueStore,
    keySpace: number,
    sealed: readonly SegmentSummary[]
  ): Promise<void> {
    const earlier = await listKeys(store, bucketRange(KeyKind.manifest, keySpace))
    const batch = store.batch()
    for (const key of earlier) batch.delete(key)
    putEntries(batch, keySpace, new Map(sealed.map(one => [one.segment, [one]])))
    await batch.write({ sync: true })
  }

  get entries(): ManifestEntry[] {
    return [...this.#stored.values()].flat()
  }

  /**
   * Returns the manifest changes for a checkpoint. They cover the segments before token `activeSegment` that were sealed since the previous
   * checkpoint. Call `prepare` once the files of those segments have been fsynced.
   */
  cut(
    segments: EventSegments,
    activeSegment: number
  ): { prepare(): Promise<void>; write(batch: KeyValueBatch): void; done(): void } | undefined {
    if (activeSegment <= this.durableBefore) return undefined
    const sealed = segments
      .summaries()
      .filter(({ segment }) => segment >= this.durableBefore && segment < activeSegment)
    const changes = new Map<number, readonly ManifestEntry[]>(this.#deletions(segments))
    return {
      prepare: async () => {
        for (const summary of sealed)
          changes.set(summary.segment, [await this.#createEntry(summary, segments)])
      },
      write: batch => putEntries(batch, this.keySpace, changes),
      done: () => {
        this.#applyInMemory(changes)
        this.durableBefore = activeSegment
      }
    }
  }

  /** Durably updates the entries of replaced files, and adds entries for files that have none yet. */
  update(segments: EventSegments): Promise<void> {
    return this.#mutex.run(() => this.#update(segments))
  }

  /**
   * Runs `replace`, which changes a segment's content. Until it finishes, the manifest accepts both the old and the new version, so a crash
   * always leaves a valid file.
   */
  replaceSegment(
    segments: EventSegments,
    successor: SegmentSummary,
    replace: () => Promise<void>
  ): Promise<void> {
    return this.#mutex.run(async () => {
      const present = this.#stored.get(successor.segment)?.slice(0, 1) ?? []
      await this.#write(new Map([[successor.segment, [...present, successor]]]))
      await replace()
      await this.#update(segments)
    })
  }

  async #update(segments: EventSegments): Promise<void> {
    const changes = new Map<number, readonly ManifestEntry[]>()
    for (const summary of segments.summaries().filter(({ segment }) => segment < this.durableBefore)) {
      const [stored, successor] = this.#stored.get(summary.segment) ?? []
      const isSame = stored !== undefined && successor === undefined && isSameSegment(stored, summary)
      if (isSame && stored.firstTransaction !== undefined) continue
      const entry = await this.#createEntry(summary, segments)
      if (!isSame || entry.firstTransaction !== undefined) changes.set(summary.segment, [entry])
    }
    if (changes.size === 0) return
    // Fsync the directory first, so that the entry cannot be newer than the file after a power failure.
    await this.location.fs.syncDirectory(this.location.directory)
    await this.#write(changes)
  }

  async #createEntry(
    summary: SegmentSummary,
    { retention, integrity }: EventSegments
  ): Promise<ManifestEntry> {
    const { fs, directory, suffix } = this.location
    const { segment } = summary
    if (retention.isOffloaded(segment) || integrity.isCorrupt(segment)) return summary
    // A read error must not fail a checkpoint. The scrub will report it, and the next update will complete the entry.
    const path = join(directory, segmentFileName(segment, suffix))
    return { ...summary, firstTransaction: await readFirstTransactionId(fs, path).catch(() => undefined) }
  }

  #deletions(segments: EventSegments): (readonly [number, SegmentSummary[]])[] {
    const first = segments.sealed()[0]?.segment ?? segments.activeSegment
    return [...this.#stored.keys()].filter(segment => segment < first).map(segment => [segment, []])
  }

  async #write(changes: Changes): Promise<void> {
    const batch = this.location.store.batch()
    putEntries(batch, this.keySpace, changes)
    await batch.write({ sync: true })
    this.#applyInMemory(changes)
  }

  #applyInMemory(changes: Changes): void {
    for (const [segment, summaries] of changes) {
      if (summaries.length === 0) this.#stored.delete(segment)
      else this.#stored.set(segment, summaries)
    }
  }
}

function putEntries(batch: KeyValueBatch, keySpace: number, changes: Changes): void {
  for (const [segment, summaries] of changes) {
    const key = tokenKey(KeyKind.manifest, keySpace, segment)
    if (summaries.length === 0) batch.delete(key)
    else batch.put(key, Buffer.from(JSON.stringify(summaries), 'utf8'))
  }
}
