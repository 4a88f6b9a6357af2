import {
  type EventSegments,
  type FileSystem,
  type KeyValueBatch,
  type KeyValueStore,
  type SegmentSummary,
  sameSegment
} from '../../storage/index.js'
import { contextBucket, encodeOrdered, KeyKind, prefixEnd } from '../state/keys.js'

export interface ManifestPlace {
  readonly store: KeyValueStore
  readonly fs: FileSystem
  readonly directory: string
}

/** By first token. No summary: the entry is deleted. */
type Changes = ReadonlyMap<number, readonly SegmentSummary[]>

/**
 * What each sealed segment of a replica should hold. It is kept in the state store, apart from the files, so that it can tell a missing,
 * foreign or outdated file from the right one, and prove a repair right. It describes the files of this node and is never sent to another.
 */
export class SegmentManifest {
  readonly #stored = new Map<number, readonly SegmentSummary[]>()

  private constructor(
    private readonly place: ManifestPlace,
    private readonly keySpace: number,
    /** A checkpoint contains the segments before this token. Later ones may be cut and sealed again by a start. */
    private durableBefore: number
  ) {}

  static async read(place: ManifestPlace, keySpace: number, activeSegment: number): Promise<SegmentManifest> {
    const manifest = new SegmentManifest(place, keySpace, activeSegment)
    if (activeSegment === 0) return manifest
    const gte = contextBucket(KeyKind.manifest, keySpace)
    for await (const [, value] of place.store.iterate({ gte, lt: prefixEnd(gte) })) {
      const summaries = JSON.parse(value.toString('utf8')) as SegmentSummary[]
      manifest.#stored.set(summaries[0]!.segment, summaries)
    }
    return manifest
  }

  /** Durably writes all entries of a key space that is not in use yet. Otherwise its first start would trust whatever files it finds. */
  static async create(
    store: KeyValueStore,
    keySpace: number,
    sealed: readonly SegmentSummary[]
  ): Promise<void> {
    const batch = store.batch()
    const gte = contextBucket(KeyKind.manifest, keySpace)
    for await (const [key] of store.iterate({ gte, lt: prefixEnd(gte) })) batch.delete(key)
    putEntries(batch, keySpace, new Map(sealed.map(one => [one.segment, [one]])))
    await batch.write({ sync: true })
  }

  get entries(): SegmentSummary[] {
    return [...this.#stored.values()].flat()
  }

  /** For a checkpoint whose active segment begins with this token: adds the segments that were sealed since the last one. */
  cut(
    segments: EventSegments,
    activeSegment: number
  ): { write(batch: KeyValueBatch): void; done(): void } | undefined {
    if (activeSegment <= this.durableBefore) return undefined
    const sealed = segments
      .summaries()
      .filter(({ segment }) => segment >= this.durableBefore && segment < activeSegment)
    const changes = new Map<number, readonly SegmentSummary[]>([
      ...this.#deletions(segments),
      ...sealed.map(one => [one.segment, [one]] as const)
    ])
    return {
      write: batch => putEntries(batch, this.keySpace, changes),
      done: () => {
        this.#note(changes)
        this.durableBefore = activeSegment
      }
    }
  }

  /** Records the files that were replaced, or had no entry yet. Durable when it resolves. */
  async update(segments: EventSegments): Promise<void> {
    const changed = segments.summaries().filter(summary => {
      const stored = this.#stored.get(summary.segment)
      return (
        summary.segment < this.durableBefore && !(stored?.length === 1 && sameSegment(stored[0]!, summary))
      )
    })
    if (changed.length === 0) return
    // After a power cut, the entry must not be newer than the file.
    await this.place.fs.syncDirectory(this.place.directory)
    await this.#write(new Map(changed.map(summary => [summary.segment, [summary]])))
  }

  /** Accepts a second file for a segment until the next `update`, so that a crash during the exchange leaves a valid one either way. */
  announce(successor: SegmentSummary): Promise<void> {
    const present = this.#stored.get(successor.segment)?.slice(0, 1) ?? []
    return this.#write(new Map([[successor.segment, [...present, successor]]]))
  }

  #deletions(segments: EventSegments): (readonly [number, SegmentSummary[]])[] {
    const first = segments.sealed()[0]?.segment ?? segments.activeSegment
    return [...this.#stored.keys()].filter(segment => segment < first).map(segment => [segment, []])
  }

  async #write(changes: Changes): Promise<void> {
    const batch = this.place.store.batch()
    putEntries(batch, this.keySpace, changes)
    await batch.write({ sync: true })
    this.#note(changes)
  }

  #note(changes: Changes): void {
    for (const [segment, summaries] of changes) {
      if (summaries.length === 0) this.#stored.delete(segment)
      else this.#stored.set(segment, summaries)
    }
  }
}

function putEntries(batch: KeyValueBatch, keySpace: number, changes: Changes): void {
  for (const [segment, summaries] of changes) {
    const key = Buffer.concat([contextBucket(KeyKind.manifest, keySpace), encodeOrdered(segment)])
    if (summaries.length === 0) batch.delete(key)
    else batch.put(key, Buffer.from(JSON.stringify(summaries), 'utf8'))
  }
}
