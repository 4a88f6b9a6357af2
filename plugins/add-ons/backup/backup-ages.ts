import { ADMIN_CONTEXT, ADMIN_GROUP, type Administration } from '../../../src/cluster/index.js'
import { type Clock, DelayedTask, type Logger, reasonOf, SingleFlight } from '../../../src/kernel/index.js'
import {
  defineRpc,
  type NodeCalls,
  type NodeService,
  RpcClient,
  rpcHandler
} from '../../../src/peers/index.js'
import { type FileSystem, readFile } from '../../../src/storage/index.js'
import type { BackupReport, ContextBackupAge } from './backup-status.js'
import { replaceFile } from './files.js'

export interface BackupAgesOptions {
  readonly administration: Pick<Administration, 'node' | 'nodes' | 'groupIds'>
  /** Returns the report of this node's last backup. */
  readonly lastBackup: () => BackupReport | undefined
  readonly file: string
  readonly calls: NodeCalls
  readonly fs: FileSystem
  readonly clock: Clock
  readonly log: Logger
}

/** What a node knows about one context, in milliseconds since the epoch. Stored and sent to peers as JSON. */
interface BackupTimes {
  /** The Raft group id, which distinguishes the context from an earlier one with the same name. */
  readonly group: number
  /** When a node first saw the context. */
  readonly sinceMs: number
  /** When the newest backup that was current for the context was taken, on any node. */
  readonly takenAtMs?: number | undefined
}

/** Sends the caller's times, and returns those of the receiver. */
const EXCHANGE = defineRpc<readonly BackupTimes[], readonly BackupTimes[]>('/myelin.Backup/Times')
const SYNC_INTERVAL_MS = 1000
/** A time further in the future came from a wrong clock. It is discarded, because it would silence alerts until that time. */
const CLOCK_TOLERANCE_MS = 60_000

/**
 * Tracks when each context, including `_admin`, was last backed up on any node. The nodes exchange their times whenever these change, and
 * each node stores the merged result. The ages therefore survive restarts, and the loss of the node that takes the backups.
 */
export class BackupAges implements NodeService {
  readonly methods: NodeService['methods']
  readonly #rpc: RpcClient
  readonly #next: DelayedTask
  readonly #syncing = new SingleFlight()
  readonly #times = new Map<number, BackupTimes>()
  /** The nodes that have received the current times. */
  #informed = new Set<string>()
  #isSaved = true

  constructor(private readonly options: BackupAgesOptions) {
    this.#rpc = new RpcClient(options.calls, options.clock)
    this.#next = new DelayedTask(options.clock, () => void this.#syncing.run(() => this.#sync()))
    this.methods = [
      rpcHandler(EXCHANGE, times => {
        this.#merge(times)
        return [...this.#times.values()]
      })
    ]
  }

  /** Loads the stored times, and starts the exchange. An unreadable file is ignored, because peers can supply its content. */
  async open(): Promise<void> {
    await readFile(this.options.fs, this.options.file)
      .then(json => this.#merge(JSON.parse(String(json))))
      .catch(() => {})
    this.#next.schedule(SYNC_INTERVAL_MS)
  }

  async stop(): Promise<void> {
    this.#next.stop()
    await this.#syncing.current
    await this.#save()
  }

  /** Returns the age of each context's newest current backup. Empty while the node is not in a cluster. */
  list(): ContextBackupAge[] {
    const groups = this.#refresh()
    const nowMs = this.options.clock.now()
    return [...groups].map(([name, group]) => {
      const { sinceMs, takenAtMs } = this.#times.get(group)!
      const ageSeconds = Math.max(0, Math.floor((nowMs - (takenAtMs ?? sinceMs)) / 1000))
      return { name, ageSeconds, ...(takenAtMs !== undefined && { takenAtMs }) }
    })
  }

  /** Brings the times up to date with the cluster metadata and this node's last backup. Returns the group id of each context. */
  #refresh(): ReadonlyMap<string, number> {
    const groups = this.options.administration.groupIds()
    const existing = new Set(groups.values())
    const nowMs = this.options.clock.now()
    for (const { group, sinceMs, takenAtMs = sinceMs } of this.#times.values())
      if (!existing.has(group) || Math.max(sinceMs, takenAtMs) > nowMs + CLOCK_TOLERANCE_MS)
        this.#times.delete(group)
    this.#merge([...existing].map(group => ({ group, sinceMs: nowMs })))
    const last = this.options.lastBackup()
    if (last !== undefined)
      this.#merge(
        currentGroups(last)
          .filter(group => existing.has(group))
          .map(group => ({ group, sinceMs: last.takenAtMs, takenAtMs: last.takenAtMs }))
      )
    return groups
  }

  /** Keeps the earliest `sinceMs` and the latest `takenAtMs`, so the order of the exchanges does not matter. */
  #merge(others: readonly BackupTimes[]): void {
    const latestMs = this.options.clock.now() + CLOCK_TOLERANCE_MS
    for (const other of others) {
      if (!(Math.max(other.sinceMs, other.takenAtMs ?? 0) <= latestMs)) continue
      const own = this.#times.get(other.group)
      const sinceMs = Math.min(other.sinceMs, own?.sinceMs ?? other.sinceMs)
      const takenAtMs = Math.max(other.takenAtMs ?? 0, own?.takenAtMs ?? 0) || undefined
      if (sinceMs === own?.sinceMs && takenAtMs === own.takenAtMs) continue
      this.#times.set(other.group, { group: other.group, sinceMs, takenAtMs })
      this.#informed = new Set()
      this.#isSaved = false
    }
  }

  async #sync(): Promise<void> {
    const { administration } = this.options
    this.#refresh()
    const informed = this.#informed
    const nodes = administration
      .nodes()
      .filter(({ name, connected }) => connected && name !== administration.node && !informed.has(name))
      .map(({ name }) => name)
    if (nodes.length > 0) {
      const { responses, unsupported } = await this.#rpc.broadcast(nodes, EXCHANGE, [...this.#times.values()])
      // A node without the backup plugin starts an exchange of its own once it has the plugin.
      for (const node of [...responses.keys(), ...unsupported]) informed.add(node)
      for (const times of responses.values()) this.#merge(times)
    }
    await this.#save()
    this.#next.schedule(SYNC_INTERVAL_MS)
  }

  async #save(): Promise<void> {
    if (this.#isSaved) return
    const { fs, file, log } = this.options
    this.#isSaved = true
    await replaceFile(fs, file, JSON.stringify([...this.#times.values()])).catch((error: unknown) => {
      this.#isSaved = false
      log.debug({ reason: reasonOf(error) }, 'failed to save the times of the last backups; retrying')
    })
  }
}

/** Returns the ids of the groups for which a backup is current. */
function currentGroups({ contexts, gaps }: BackupReport): number[] {
  const stale = new Set(gaps.map(({ context }) => context))
  return [{ name: ADMIN_CONTEXT, group: ADMIN_GROUP }, ...contexts]
    .filter(({ name }) => !stale.has(name))
    .map(({ group }) => group)
}
