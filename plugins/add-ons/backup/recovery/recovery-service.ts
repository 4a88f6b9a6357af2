import { join, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type Administration, checkName } from '../../../../src/cluster/index.js'
import { restoreTarget } from '../../../../src/eventstore/index.js'
import { type Logger, reasonOf } from '../../../../src/kernel/index.js'
import { BadRequest } from '../../../../src/wire/index.js'
import { createBackupThrottle, type ThrottleOptions } from '../create/throttle.js'
import { removeTree } from '../files.js'
import { isUrl, parseBucketUrl } from '../repository/locations.js'
import type { OriginDeps } from './origins.js'
import { recover } from './recover.js'
import type { RecoveryRequest, RecoveryStatus } from './schemas.js'

export interface RecoveryServiceOptions
  extends ThrottleOptions,
    Omit<OriginDeps, 'scratch' | 'pause' | 'signal'> {
  readonly administration: Administration
  /** The directory to which the names of backups are relative. */
  readonly location: string
  readonly log: Logger
}

/** In the event storage, so that the finished copy can be renamed into place. No context can have this directory. */
const SCRATCH_DIRECTORY = 'recovery.in.progress'

/** Runs one point-in-time recovery at a time, and remembers the outcome of the last until the node stops. */
export class RecoveryService {
  status: RecoveryStatus
  readonly #stopped = new AbortController()
  #running: Promise<void> | undefined

  constructor(private readonly options: RecoveryServiceOptions) {
    this.status = { node: options.administration.node, copiedEvents: 0 }
  }

  /** Starts a recovery, unless the same one is running. Throws if the request is invalid, or while another one runs. */
  start(request: RecoveryRequest): void {
    if (this.#running !== undefined) {
      if (isDeepStrictEqual(request, this.status.request)) return
      throw new BadRequest(
        `The node is still recovering ${this.status.request!.into}: try again when it has finished`,
        409
      )
    }
    this.#check(request)
    const backup = request.backup && this.#locate(request.backup)
    const status = { node: this.status.node, request, copiedEvents: 0 }
    this.status = status
    this.#running = this.#run({ ...request, backup }, status).then(outcome => {
      this.status = { ...status, ...outcome }
      this.#running = undefined
    })
  }

  /** Removes the temporary files of a recovery, which no erasure would reach. Call it at startup too. Never rejects. */
  async cleanUp(): Promise<void> {
    const { fs, log } = this.options
    try {
      const scratch = await this.#scratch()
      if (await fs.exists(scratch)) await removeTree(fs, scratch)
    } catch (error) {
      log.warn({ reason: reasonOf(error) }, 'failed to remove the temporary files of a recovery')
    }
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('The node is shutting down'))
    await this.#running
  }

  #check({ context, into, backup, ignoreErasures }: RecoveryRequest): void {
    const { administration, eventStore } = this.options
    checkName(into)
    this.#checkUnused(into)
    if (ignoreErasures && backup === undefined)
      throw new BadRequest('Erasures can be ignored only in a recovery from a backup')
    if (!eventStore.has(context) && !ignoreErasures && (backup === undefined || this.#exists(context)))
      throw new BadRequest(
        `${administration.node} does not store context ${context}: send the request to a node that does ("myelin contexts" lists them)`
      )
  }

  #checkUnused(name: string): void {
    if (this.#exists(name))
      throw new BadRequest(`Context ${name} already exists: choose a new name for the copy`, 409)
  }

  #exists(name: string): boolean {
    return this.options.administration.groupIds().has(name)
  }

  /** Throws if a URL is invalid. It might contain a password, so it must reach neither the status nor the log. */
  #locate(backup: string): string {
    return isUrl(backup) ? parseBucketUrl(backup) : resolve(this.options.location, backup)
  }

  async #run(request: RecoveryRequest, progress: { copiedEvents: number }): Promise<Partial<RecoveryStatus>> {
    const { fs, log, target, administration } = this.options
    try {
      const directory = restoreTarget({ directory: target.directories.events }, request.into)
      if (await fs.exists(directory))
        throw new Error(
          `${directory} already contains a copy. Create its context with register-context, or move it elsewhere`
        )
      await this.cleanUp()
      const scratch = await this.#scratch()
      await fs.createDirectory(scratch)
      const { signal } = this.#stopped
      const throttle = createBackupThrottle(this.options, signal, isUrl(request.backup ?? ''))
      // A context that is created too early starts empty, and would be mistaken for the copy.
      const pause = () => throttle().then(() => this.#checkUnused(request.into))
      const properties = administration
        .contexts()
        .find(({ context }) => context === request.context)?.metaData
      const report = await recover(request, { ...this.options, scratch, pause, signal, progress, properties })
      if (!request.dryRun) log.info({ ...request, ...report }, 'recovered a context')
      return { report }
    } catch (error) {
      log.warn({ ...request, reason: reasonOf(error) }, 'failed to recover a context')
      return { failure: reasonOf(error) }
    } finally {
      await this.cleanUp()
    }
  }

  async #scratch(): Promise<string> {
    const { fs, target } = this.options
    const { events } = target.directories
    return join((await fs.realPath?.(events)) ?? events, SCRATCH_DIRECTORY)
  }
}
