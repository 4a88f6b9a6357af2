import { join } from 'node:path'
import type { Logger } from '../../../kernel/index.js'
import {
  createReadResources,
  EventSegments,
  readRecords,
  type SegmentCheckpoint,
  type SegmentDirectory,
  type SegmentSummary,
  segmentFileName,
  type TransactionRecord
} from '../../../storage/index.js'
import { hasClassicEvents, scanFrames } from '../../core/append/transaction-scan.js'
import type { Feature } from '../../core/feature.js'
import { decodeRun } from '../../core/index/extent-index.js'
import { mapKey } from '../../core/index/map-key.js'
import { aggregateIdOf, decodeKeyValues, relativeKey, trailingNumberOf } from '../../core/state/key-values.js'
import { decodeSortable, encodeSortable, KeyKind } from '../../core/state/keys.js'
import type { StateCut } from '../../core/state-cut.js'
import type { PortableCheckpoint } from '../../core/state-schema.js'
import { BACKUP_CONTEXT_ID, PreservedState } from '../directory/preserved-state.js'
import { KeySpool } from './key-spool.js'
import type { CopyOrigin, Cut } from './locate-cut.js'

/** The erasures that a running context has, and the origin of a copy may lack. The two have the same history up to the cut. */
export interface LaterChanges extends Pick<StateCut, 'mayLackChanges'> {
  /** Returns consecutive transactions with the events that the context has now. */
  correct(records: TransactionRecord[]): Promise<TransactionRecord[]>
  readonly source: CopyOrigin
  /** Returns whether a feature's state must come from `source`. */
  supplies(feature: Feature): boolean
}

export interface CopyWriterOptions extends SegmentDirectory {
  /** An existing directory for temporary files. */
  readonly scratch: string
  readonly features: readonly Feature[]
  readonly origin: CopyOrigin
  readonly later: LaterChanges | undefined
  readonly cut: Cut
  readonly dcb: boolean
  readonly rename: (checkpoint: PortableCheckpoint) => PortableCheckpoint
  /** Awaited between chunks of work. It throws to cancel the copy. */
  readonly pause: () => Promise<void>
  readonly progress: { copiedEvents: number }
  readonly log: Logger
}

/** Returns `StateCut.isOutdated` for the events of `origin` before the token `end`, which is at most its next token. */
export function outdatedBefore({ firstToken, segments }: CopyOrigin, end: number): StateCut['isOutdated'] {
  return (token, transformation) =>
    token >= firstToken &&
    token < end &&
    (segments.find(({ nextToken }) => token < nextToken)!.version ?? 0) < transformation
}

/** Writes a context up to a cut into a new directory, as a restored store (ADR 70). Its indexes are rebuilt when it is first opened. */
export class CopyWriter {
  readonly #input: KeySpool
  readonly #output: KeySpool
  /** The first token in the files, which may start with deleted events. */
  readonly #start: number
  #segments: SegmentSummary[] = []
  #hasDcbEvents = false

  constructor(private readonly options: CopyWriterOptions) {
    this.#input = new KeySpool(options, join(options.scratch, 'input'))
    this.#output = new KeySpool(options, join(options.scratch, 'output'))
    this.#start = options.origin.segments[0]!.segment
  }

  /** Writes and fsyncs all files. */
  async write(): Promise<void> {
    const { features, origin, later, dcb, rename } = this.options
    // Read the keys first, because the state store cannot reclaim space while they are pinned.
    await this.#readKeys(origin)
    if (later && later.source !== origin) await this.#readKeys(later.source)
    const end = await this.#writeEvents()
    const saved: Record<string, unknown> = {}
    for (const feature of features) {
      const { name, initial } = feature
      saved[name] = await feature.cut(this.#stateCut(), this.#originOf(feature).checkpoint[name] ?? initial)
    }
    const checkpoint = rename({ segments: end, ...saved })
    const { position } = later?.source ?? origin
    const logEnd = { index: position.index, term: position.term }
    await new PreservedState(this.options).write(
      { contextId: BACKUP_CONTEXT_ID, dcb, position, checkpoint, logEnd, segments: this.#segments },
      { keys: this.#output.chunks() }
    )
  }

  #originOf(feature: Feature): CopyOrigin {
    const { later, origin } = this.options
    return later?.supplies(feature) ? later.source : origin
  }

  async #readKeys(from: CopyOrigin): Promise<void> {
    const { features, origin, pause } = this.options
    const kinds = features
      .filter(feature => this.#originOf(feature) === from)
      .flatMap(({ keyKinds = {} }) => Object.values(keyKinds))
    for await (const items of from.keys()) {
      for (const [key, value] of decodeKeyValues(items)) {
        if (kinds.includes(key[0]!)) await this.#input.put(key, value)
        else if (from === origin) await this.#carryDeletedIndex(key, value)
      }
      await pause()
    }
  }

  /** The index of deleted events cannot be rebuilt, and without it their aggregates could be created again. */
  async #carryDeletedIndex(key: Buffer, value: Buffer): Promise<void> {
    const isRun = key[0] === KeyKind.aggregateRun
    if ((!isRun && key[0] !== KeyKind.extentMarker) || trailingNumberOf(key) >= this.#start) return
    await this.#output.put(key, value)
    if (!isRun) return
    const { firstSequence, positions } = decodeRun(trailingNumberOf(key), value)
    await this.#output.put(
      relativeKey(KeyKind.highestSequence, Buffer.from(aggregateIdOf(key))),
      encodeSortable(firstSequence + positions.length - 1)
    )
  }

  async #writeEvents(): Promise<SegmentCheckpoint> {
    const { origin, later, cut, progress } = this.options
    const target = await EventSegments.open(
      // The segments end where those of the origin do, whatever their size.
      {
        ...this.options,
        ...createReadResources({ cacheBytesMax: 0 }),
        segmentBytesMax: 2 ** 31 - 1,
        tailBytesMax: 0
      },
      { segment: this.#start, length: 0, nextToken: this.#start },
      () => {}
    )
    try {
      for (const summary of origin.segments.filter(({ segment }) => segment < cut.nextToken)) {
        await origin.read(summary, async records => {
          const included = records.filter(({ firstToken }) => firstToken < cut.nextToken)
          for (const record of (await later?.correct(included)) ?? included) {
            target.append(record)
            this.#hasDcbEvents ||= !hasClassicEvents(record.events)
            progress.copiedEvents += record.count
          }
          await target.flush()
        })
        target.seal()
        await target.sync(target.checkpointPosition())
      }
      this.#segments = target.summaries()
      return target.checkpointPosition()
    } finally {
      await target.close()
    }
  }

  #stateCut(): StateCut {
    const { origin, later, cut } = this.options
    return {
      ...cut,
      hasDcbEvents: this.#hasDcbEvents,
      mayLackChanges: later?.mayLackChanges === true,
      items: kind => this.#input.items(kind),
      put: (key, value) => this.#output.put(key, value),
      carry: async (kind, filter = () => true) => {
        for await (const item of this.#input.items(kind)) if (filter(...item)) await this.#output.put(...item)
      },
      highestSequences: ids => this.#highestSequences(ids),
      isOutdated: later === undefined ? outdatedBefore(origin, cut.nextToken) : () => false
    }
  }

  async #highestSequences(aggregateIds: readonly string[]): Promise<number[]> {
    const { fs, directory, suffix, pause } = this.options
    const highest = new Map(aggregateIds.map(id => [mapKey(id), -1]))
    const update = (id: string, sequence: number) => {
      if (highest.has(mapKey(id))) highest.set(mapKey(id), sequence)
    }
    for await (const [key, value] of this.#output.items(KeyKind.highestSequence))
      update(key.toString('utf8', 1), decodeSortable(value))
    for (const summary of this.#segments.slice(0, -1))
      await readRecords(fs, join(directory, segmentFileName(summary.segment, suffix)), summary, records => {
        for (const { events, count } of records)
          for (const [id, { last }] of scanFrames(events, count).ranges) update(id, last)
        return pause()
      })
    return aggregateIds.map(id => highest.get(mapKey(id))!)
  }
}
