import { setTimeout as delay } from 'node:timers/promises'
import type { ParsedArguments } from '../../../src/cli/options.js'
import { counted, formatCount, Progress } from '../../../src/cli/progress.js'
import { formatList } from '../../../src/kernel/index.js'
import { type CommandContext, Connections } from './connections.js'
import { EventCopier } from './event-copier.js'
import { MalformedLineError } from './file-log.js'
import { copyPersistentStreams } from './persistent-streams.js'
import { type Plan, Planner } from './plan.js'
import { canHandOver, copySchedules, handOver } from './schedules.js'
import { ServerLog } from './server-log.js'
import { copySnapshots } from './snapshots.js'
import { type Copy, checkCaughtUp, findOmissions, type Outcome, switchOver } from './switch-over.js'
import { createContext } from './target-context.js'

const FOLLOW_INTERVAL_MS = 200

interface Job extends Plan {
  readonly target: ServerLog
  readonly copier: EventCopier
}

/** Implements `myelin import`. It must finish even if its output is closed, as it is when Ctrl-C also ends `tee`. */
export async function runImport(args: ParsedArguments, command: CommandContext): Promise<undefined> {
  const run = new ImportRun(args, command)
  try {
    const { server, terminal, warn } = command
    for await (const line of run.lines())
      if (server.isJson) warn(line)
      else terminal.print(`${line}\n`)
    if (server.isJson) terminal.print(`${JSON.stringify(run.summary())}\n`)
  } catch (error) {
    if (run.isAborted) throw new Error('Interrupted. Run the same command again to resume')
    const outcome = run.hasStartedWriting
      ? error instanceof MalformedLineError && 'Nothing from that line on was stored'
      : 'Nothing was written'
    throw outcome ? new Error(`${(error as Error).message}. ${outcome}`, { cause: error }) : error
  } finally {
    await run.close()
  }
}

class ImportRun {
  hasStartedWriting = false
  readonly #interrupted: AbortSignal
  readonly #aborted = new AbortController()
  /** While following, an interruption asks the import to finish. At any other time it aborts the import. */
  #isFollowing = false
  readonly #connections: Connections
  readonly #planner: Planner
  readonly #plans: Plan[] = []
  readonly #jobs: Job[] = []

  constructor(
    private readonly args: ParsedArguments,
    private readonly command: CommandContext
  ) {
    this.#interrupted = command.terminal.interruption()
    this.#interrupted.addEventListener('abort', () => this.#isFollowing || this.#aborted.abort())
    this.#connections = new Connections(args, command, this.#aborted.signal)
    this.#planner = new Planner(args, command, this.#connections, this.#aborted.signal)
  }

  get isAborted(): boolean {
    return this.#aborted.signal.aborted
  }

  close(): Promise<void> {
    return this.#connections.close()
  }

  /** Returns the output for `-o json`, once `lines` has ended. */
  summary(): object {
    const contexts = this.#plans.map(({ context, source, range, existing }, i) => {
      const copier = this.#jobs[i]?.copier
      const nextToken = copier?.verified.to ?? range.to
      return {
        context,
        dcb: source.isDcb,
        nextToken,
        newEvents: nextToken - existing.to,
        ...(copier && { verifiedEvents: nextToken - copier.verified.from, sha256: copier.digest })
      }
    })
    return { dryRun: this.args.has('dry-run'), contexts }
  }

  async *lines(): AsyncGenerator<string> {
    const { args } = this
    const [plans, jobs] = [this.#plans, this.#jobs]
    for await (const plan of this.#planner.plans()) {
      plans.push(plan)
      yield* plan.lines
    }
    const hasCut = args.text('until') !== undefined
    yield notCopied({
      isFile: args.text('file') !== undefined,
      hasCut,
      listsSchedules: plans.every(plan => plan.listsSchedules),
      hasDcb: plans.some(({ source }) => source.isDcb)
    })
    if (args.has('dry-run')) return yield 'The checks have passed. Nothing was written.'
    this.hasStartedWriting = true
    const copies: Copy[] = []
    for (const plan of plans) {
      const target = plan.target ?? (await this.#createContext(plan))
      const job = {
        ...plan,
        target,
        copier: new EventCopier(plan.source, target, plan.existing, this.command.warn, plan.encryption)
      }
      jobs.push(job)
      const { source } = plan
      if (source instanceof ServerLog && !hasCut)
        copies.push({ ...job, source, earlierTransformations: await source.transformations() })
      // Nothing is appended to a target whose events differ.
      await job.copier.verify(this.#progress(`Verifying ${plan.context}`))
      await job.copier.copy(plan.range.to, this.#progress(`Copying ${plan.context}`))
      await job.copier.verify(this.#progress(`Verifying ${plan.context}`))
      yield describeVerified(job)
      yield* this.#copySnapshots(job)
    }
    if (args.has('follow')) yield* this.#follow(jobs)
    if (copies.length > 0) yield* this.#conclude(jobs, copies)
  }

  async *#follow(jobs: readonly Job[]): AsyncGenerator<string> {
    await this.#catchUp(jobs)
    this.#aborted.signal.throwIfAborted()
    this.#isFollowing = true
    yield following(await canHandOver(jobs))
    let changedAtMs = performance.now()
    while (!this.#interrupted.aborted) {
      await delay(FOLLOW_INTERVAL_MS)
      const count = await this.#catchUp(jobs)
      if (count > 0) changedAtMs = performance.now()
      const total = formatCount(jobs.reduce((sum, { copier }) => sum + copier.verified.to, 0))
      const idleSeconds = Math.floor((performance.now() - changedAtMs) / 1000)
      this.command.terminal.showStatus(
        `Following: ${total} events verified, ${idleSeconds === 0 ? 'new events are arriving' : `no new event for ${idleSeconds} s`}`
      )
    }
    await this.#catchUp(jobs)
    yield VERIFIED_ONCE
    for (const job of jobs) {
      yield describeVerified(job)
      yield* this.#copySnapshots(job)
    }
  }

  /** Copies and verifies the events that the sources have now, and returns their number. */
  async #catchUp(jobs: readonly Job[]): Promise<number> {
    let count = 0
    for (const { context, source, copier } of jobs) {
      const before = copier.verified.to
      const stored = await source.range()
      if (stored.to !== before || this.#interrupted.aborted) await copier.checkContinuity(stored)
      const progress = (verb: string) =>
        this.#isFollowing ? undefined : this.#progress(`${verb} ${context}`)
      await copier.copy(stored.to, progress('Copying'))
      await copier.verify(progress('Verifying'))
      count += copier.verified.to - before
    }
    return count
  }

  async *#conclude(jobs: readonly Job[], copies: readonly Copy[]): AsyncGenerator<string> {
    const outcome: Outcome = {
      omissions: [],
      isEveryContext: false,
      isSwitchOver: this.args.has('switch-over')
    }
    for (const { encryption } of jobs) await encryption?.checkSnapshotsAndSchedules()
    // Before a switch-over, this shows that the target accepts the events, and leaves little to copy while neither side is armed.
    yield* this.#copySchedules(copies, outcome)
    if (outcome.isSwitchOver) yield* handOver(copies, this.#copyRest(jobs, copies, outcome))
    else yield* this.#checkReady(copies, outcome)
    yield switchOver(copies, outcome, await canHandOver(copies))
  }

  /** The sources may have published scheduled events until they were disarmed. */
  async *#copyRest(jobs: readonly Job[], copies: readonly Copy[], outcome: Outcome): AsyncGenerator<string> {
    await this.#catchUp(jobs)
    yield* this.#copySchedules(copies, outcome)
    yield* this.#checkReady(copies, outcome)
  }

  async *#copySchedules(
    copies: readonly Copy[],
    { omissions, isSwitchOver }: Outcome
  ): AsyncGenerator<string> {
    for (const copy of copies.filter(({ listsSchedules }) => listsSchedules)) {
      const { line, reason } = await copySchedules(copy, isSwitchOver)
      if (line !== undefined) yield `${copy.context}: ${line}`
      if (reason === undefined) continue
      const omission = `${copy.context}: the scheduled events were not copied, because ${reason}.`
      if (isSwitchOver) throw new Error(omission)
      omissions.push(omission)
    }
  }

  /** Copies the persistent streams, and throws unless the applications can now switch over. */
  async *#checkReady(copies: readonly Copy[], outcome: Outcome): AsyncGenerator<string> {
    const { omissions } = outcome
    for (const copy of copies) {
      const { context, source, target, copier } = copy
      const streams = await copyPersistentStreams(source.connection, target.connection, copier.verified.to)
      for (const line of streams.lines) yield `${context}: ${line}`
      for (const text of [...streams.omissions, ...(await findOmissions(copy))])
        omissions.push(`${context}: ${text}.`)
    }
    await checkCaughtUp(copies)
    const listed = await this.#planner.listContexts()
    const added = listed?.filter(name => !copies.some(({ sourceContext }) => sourceContext === name)) ?? []
    if (added.length > 0)
      throw new Error(
        `The source has new contexts: ${added.join(', ')}. Do not switch over yet. Run the command again`
      )
    if (omissions.length > 0 && !this.args.has('allow-incomplete'))
      throw new Error(
        `The copy may be incomplete:\n  ${omissions.join('\n  ')}\nDo not switch over yet. Fix the cause, and run the command again. If the applications do not need what is missing, add --allow-incomplete`
      )
    for (const text of omissions) yield `Warning: ${text}`
    outcome.isEveryContext = listed !== undefined
  }

  async *#copySnapshots({ context, source, target, copier, encryption }: Job): AsyncGenerator<string> {
    if (!(source instanceof ServerLog)) return
    await encryption?.checkSnapshotsAndSchedules()
    const progress = (unit: string) => this.#progress(`Copying the snapshots of ${context}`, unit)
    const { verified, reason } = await copySnapshots(source, target.connection, copier.verified, progress)
    if (verified > 0 || !source.isDcb) yield `${context}: verified ${counted(verified, 'snapshot')}.`
    if (reason !== undefined)
      yield `${context}: Warning: some snapshots were not copied, so applications will rebuild them from the events. The first refusal came from ${reason}`
  }

  #createContext({ context, source: { isDcb } }: Plan): Promise<ServerLog> {
    return createContext(this.command.server, this.#connections, { context, isDcb }, this.#aborted.signal)
  }

  #progress(label: string, unit = 'events'): Progress {
    return new Progress(this.command.terminal, label, unit)
  }
}

function describeVerified({ context, copier: { verified, digest, retaggedEvents } }: Job): string {
  const tokens =
    verified.to > verified.from ? ` (tokens ${verified.from} to ${verified.to - 1}, SHA-256 ${digest})` : ''
  const retagged =
    retaggedEvents > 0
      ? ` The tags of ${counted(retaggedEvents, 'event')} were updated to match the source.`
      : ''
  return `${context}: verified ${counted(verified.to - verified.from, 'event')} against the source${tokens}.${retagged}`
}

const following = (copiesSchedules: boolean) => `
The copy has caught up, and follows the source. When you are ready to switch over:
  1. Stop the traffic to the applications, and let their projections and sagas catch up.
  2. ${copiesSchedules ? 'Stop' : 'Cancel the scheduled events and deadlines that are pending in the source, note them, and stop'} the applications.
  3. Press Ctrl-C once. The import then copies and verifies the rest.`

const VERIFIED_ONCE = `
Each event was verified when it was copied. If the source's events have been transformed or retagged since, run the import again without --follow.`

/** Says what an import leaves behind. */
function notCopied({
  isFile,
  hasCut,
  hasDcb,
  listsSchedules
}: Record<'listsSchedules' | 'isFile' | 'hasCut' | 'hasDcb', boolean>): string {
  if (isFile) return 'A file has only events: no snapshots, scheduled events or persistent streams.'
  const beyondProtocol = [
    ...(listsSchedules ? [] : ['scheduled events (including deadlines)']),
    ...(hasDcb ? ['DCB snapshots'] : [])
  ]
  const others = [
    ...(hasCut && listsSchedules ? ['scheduled events'] : []),
    ...(hasCut ? ['persistent streams'] : []),
    'users',
    'applications',
    'plugins',
    'context properties'
  ]
  if (beyondProtocol.length === 0) return `The import does not copy ${formatList(others, 'or')}.`
  return `The protocol cannot list ${formatList(beyondProtocol, 'or')}, so they are not copied. Neither are ${formatList(others, 'or')}.`
}
