import type { FaultyFile } from '../../../../src/storage/testing/faulty-file.js'
import type { DestructiveOperation, FaultyFileSystem } from '../../../../src/storage/testing.js'
import { InvariantViolation } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import { type Disks, EVENTS_DIRECTORY } from '../machines/disks.js'
import type { Machine } from '../machines/machine.js'
import { idIn, intactFrames } from './event-parser.js'
import type { EventRecord } from './history.js'

/** Upper bound on the size of an event that the clients send. */
const FRAME_BYTES_MAX = 1024
const EVENT_FILE = /\.events$/

interface ParsedFile {
  readonly version: number
  /** The ids of the events that are intact in the file. */
  readonly readable: ReadonlySet<number>
  /** The subset of `readable` that has been fsynced. */
  readonly durable: ReadonlySet<number>
}

/**
 * The durability oracle. On every unlink, truncate, rename, overwrite and power loss, it checks that each acknowledged event still has an
 * intact, durable copy in some file, unless an operator's command or a policy allows its deletion. File names and locations are irrelevant.
 * A purge of a quarantine entry is no such command: it may destroy a last copy only if the operator's export has that event.
 *
 * It also checks that no event file holds a refused event, be it in a running, deleted, preserved or quarantined store. Logs may hold one.
 */
export class DurabilityOracle {
  readonly #disks = new Set<Disks>()
  /** The ids of the events that the operator has exported, by node and directory of the quarantine entry. */
  readonly #exports = new Map<string, ReadonlySet<number>>()
  readonly #parsed = new WeakMap<FaultyFile, ParsedFile>()

  constructor(private readonly world: ClusterWorld) {}

  watch(disks: Disks, node: string): void {
    this.#disks.add(disks)
    for (const volume of disks.volumes)
      volume.onDestruction = destruction => this.#destroyed(node, destruction)
  }

  /** Stops tracking disks that a fault has destroyed. */
  forget(disks: Disks): void {
    this.#findStored(disks)
    this.#disks.delete(disks)
    this.excuseLosses()
  }

  /** Exempts the events that now have no copy from further checks. Call this after a fault has destroyed data. */
  excuseLosses(): void {
    for (const event of this.#withoutCopy(this.world.ledger.events)) {
      this.world.note(`the fault destroyed the last copy of ${event}`)
      event.isDestroyed = true
    }
  }

  /**
   * Records what the operator has exported from a quarantine entry. The export counts as a copy only for events that the context has
   * abandoned, or whose last copy the purge of this entry destroys. Otherwise an export that is too large would hide later losses.
   */
  keepExport(node: string, directory: string, events: readonly Buffer[]): void {
    const ids = new Set(events.flatMap(event => idIn(event) ?? []))
    this.#exports.set(`${node}:${directory}/`, ids)
    for (const id of ids)
      this.world.ledger.events[id]!.isExported ||= this.world.ledger.events[id]!.isAbandoned
  }

  checkAll(cause: string): void {
    this.#check(this.world.ledger.events, cause)
    for (const disks of this.#disks) this.#findStored(disks)
  }

  /** Whether the events would be safe without their copies on this machine, because another member has them and will not offload them. */
  isSafeWithout(machine: Machine, events: readonly EventRecord[]): boolean {
    const { world } = this
    const metadata = world.mostUpToDate?.metadata
    return (metadata?.contexts ?? []).every(context => {
      const members = metadata!.membersOf(context)
      const isSecondary = members.some(({ node, role }) => node === machine.name && role === 'SECONDARY')
      const holders = members.filter(
        ({ node, role }) => node !== machine.name && !(isSecondary && role === 'PRIMARY')
      )
      const directory = `${EVENTS_DIRECTORY}/${context.directory}`
      // A member may discard the files of an unfinished state transfer.
      const isPermanent = (path: string) => !path.includes('/incoming-')
      const copies = holders.map(({ node }) =>
        this.readableOn(world.machine(node).disks.events, directory, isPermanent)
      )
      const history = world.ledger.historyOf(context)
      // A context with a SECONDARY deletes nothing, so it must still serve the events that it was once allowed to delete.
      return events.every(
        ({ id, history: own, isDeletable }) =>
          own !== history || (isDeletable && !isSecondary) || copies.some(ids => ids.has(id))
      )
    })
  }

  /** Returns the ids of the events that are intact on a volume, optionally only under one directory. */
  readableOn(volume: FaultyFileSystem, directory = '', includes = (_path: string) => true): Set<number> {
    const files = [...volume.files].filter(([path]) => path.startsWith(`${directory}/`) && includes(path))
    return new Set(files.flatMap(([, file]) => [...this.#parse(file).readable]))
  }

  #destroyed(node: string, { operation, path, content, from, to }: DestructiveOperation): void {
    const start = Math.max(0, from - FRAME_BYTES_MAX)
    const near = intactFrames(content.subarray(start, to + FRAME_BYTES_MAX))
    const frames = near.filter(frame => start + frame.from < to && start + frame.to > from)
    const events = frames.map(({ id }) => this.world.ledger.events[id]!)
    this.#foundIn(
      path,
      frames.map(({ id }) => id)
    )
    if (operation !== 'write' && events.length > 0) this.world.note(`  ${node}: ${operation} ${path}`)
    for (const [directory, ids] of this.#exports)
      if (`${node}:${path}`.startsWith(directory))
        for (const event of this.#withoutCopy(events)) event.isExported = ids.has(event.id)
    this.#check(events, `${operation} of ${path} on ${node}`)
  }

  #findStored({ events }: Disks): void {
    for (const [path, file] of events.files) this.#foundIn(path, this.#parse(file).readable)
  }

  #foundIn(path: string, ids: Iterable<number>): void {
    if (EVENT_FILE.test(path))
      for (const id of ids) this.world.guard(() => this.world.ledger.events[id]!.foundIn(path))
  }

  #check(events: readonly EventRecord[], cause: string): void {
    const lost = this.#withoutCopy(events)
    if (lost.length > 0)
      this.world.fail(
        new InvariantViolation(
          'last copy',
          `${cause} left no intact copy of ${lost.length} acknowledged events, such as ${lost[0]}`
        )
      )
  }

  #withoutCopy(events: readonly EventRecord[]): EventRecord[] {
    let missing = events.filter(event => event.needsCopy)
    // Searches event files first: they rarely change, so their parse results are usually cached.
    const volumes = [
      ...[...this.#disks].map(({ events }) => events),
      ...[...this.#disks].map(({ control }) => control)
    ]
    for (const volume of volumes) {
      for (const file of volume.files.values()) {
        if (missing.length === 0) return missing
        const { durable } = this.#parse(file)
        if (durable.size > 0) missing = missing.filter(({ id }) => !durable.has(id))
      }
    }
    return missing
  }

  #parse(file: FaultyFile): ParsedFile {
    const cached = this.#parsed.get(file)
    if (cached?.version === file.version) return cached
    const idsIn = (bytes: Buffer) => intactFrames(bytes).map(({ id }) => id)
    const readable = new Set(idsIn(file.content))
    const isSynced = file.content.equals(file.syncedContent)
    const durable = isSynced ? readable : new Set(idsIn(file.syncedContent).filter(id => readable.has(id)))
    const parsed = { version: file.version, readable, durable }
    this.#parsed.set(file, parsed)
    return parsed
  }
}
