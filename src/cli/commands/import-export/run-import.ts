import { setTimeout as delay } from 'node:timers/promises'
import type { ContextJson, CreateContextBody } from '../../../api/index.js'
import { formatList } from '../../../kernel/index.js'
import type { ParsedArguments } from '../../options.js'
import { counted, formatCount, Progress } from '../../progress.js'
import { type CommandContext, Connections } from './connections.js'
import { EventCopier } from './event-copier.js'
import { MalformedLineError } from './file-log.js'
import { copyPersistentStreams } from './persistent-streams.js'
import { type Plan, Planner } from './plan.js'
import { ServerLog } from './server-log.js'
import { copySnapshots } from './snapshots.js'

const FOLLOW_INTERVAL_MS = 200
/** The source counts as idle if it stores no event for this long. */
const IDLE_MS = 1000
const CREATION_MS_MAX = 60_000

interface Job extends Plan {
  readonly target: ServerLog
  readonly copier: EventCopier
}

/** Implements `myelin import`. It must finish even if its output is closed, as it is when Ctrl-C also ends `tee`. */
export async function runImport(args: ParsedArguments, command: CommandContext): Promise<undefined> {
  const run = new ImportRun(args, command)
  try {
    for await (const line of run.lines()) command.terminal.print(`${line}\n`)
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

  async *lines(): AsyncGenerator<string> {
    const { args } = this
    const plans: Plan[] = []
    for await (const plan of this.#planner.plans()) {
      plans.push(plan)
      yield* plan.lines
    }
    const hasCut = args.text('until') !== undefined
    yield notCopied({
      isFile: args.text('file') !== undefined,
      hasCut,
      hasDcb: plans.some(({ source }) => source.isDcb)
    })
    if (args.has('dry-run')) return yield 'The checks have passed. Nothing was written.'
    this.hasStartedWriting = true
    const jobs: Job[] = []
    for (const plan of plans) {
      const target = plan.target ?? (await this.#createContext(plan))
      const job = {
        ...plan,
        target,
        copier: new EventCopier(plan.source, target, plan.existing, this.command.warn)
      }
      jobs.push(job)
      await job.copier.copy(plan.range.to, this.#progress(`Copying ${plan.context}`))
      await job.copier.verify(this.#progress(`Verifying ${plan.context}`))
      yield describeVerified(job)
      yield* this.#copySnapshots(job)
    }
    if (args.has('follow')) yield* this.#follow(jobs)
    if (hasCut || args.text('file') !== undefined) return
    for (const { context, source, target, copier } of jobs)
      for (const line of await copyPersistentStreams(
        (source as ServerLog).connection,
        target.connection,
        copier.verified.to
      ))
        yield `${context}: ${line}`
    yield* await this.#conclude(jobs)
  }

  async *#follow(jobs: readonly Job[]): AsyncGenerator<string> {
    await this.#catchUp(jobs)
    this.#aborted.signal.throwIfAborted()
    this.#isFollowing = true
    yield FOLLOWING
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

  async #conclude(jobs: readonly Job[]): Promise<string[]> {
    if (this.args.has('follow')) await delay(IDLE_MS)
    const behind: string[] = []
    for (const { context, source, copier } of jobs) {
      const count = (await source.range()).to - copier.verified.to
      if (count > 0) behind.push(`${formatCount(count)} in ${context}`)
    }
    const listed = await this.#planner.listContexts()
    const added = listed?.filter(name => !jobs.some(({ sourceContext }) => sourceContext === name)) ?? []
    if (added.length > 0)
      throw new Error(
        `The source has new contexts: ${added.join(', ')}. Do not switch over yet. Run the command again`
      )
    if (behind.length === 0) return [switchOver(jobs, listed !== undefined)]
    const message = `The source is still receiving events, and has more than the copy (${behind.join(', ')}). Do not switch over yet. Run the command again with --follow, and stop the applications before you press Ctrl-C`
    if (this.args.has('follow')) throw new Error(message)
    return [`${message}.`]
  }

  async *#copySnapshots({ context, source, target, copier }: Job): AsyncGenerator<string> {
    if (!(source instanceof ServerLog)) return
    const progress = (unit: string) => this.#progress(`Copying the snapshots of ${context}`, unit)
    const { verified, reason } = await copySnapshots(source, target.connection, copier.verified, progress)
    if (verified > 0 || !source.isDcb) yield `${context}: verified ${counted(verified, 'snapshot')}.`
    if (reason !== undefined)
      yield `${context}: Warning: some snapshots were not copied, so applications will rebuild them from the events. The first refusal came from ${reason}`
  }

  async #createContext({ context, source }: Plan): Promise<ServerLog> {
    const { server } = this.command
    await server.change<CreateContextBody>('POST', '/v1/context', { context, dcbContext: source.isDcb })
    const deadlineMs = performance.now() + CREATION_MS_MAX
    const isReady = (other: ContextJson) => other.context === context && other.leader !== null
    while (!(await server.get<ContextJson[]>('/v1/public/context')).some(isReady)) {
      if (performance.now() > deadlineMs)
        throw new Error(
          `Context ${context} was created, but has no leader. See "myelin status", and run the command again`
        )
      await delay(50, undefined, { signal: this.#aborted.signal })
    }
    return new ServerLog(await this.#connections.toServer(context), source.isDcb)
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

const FOLLOWING = `
The copy has caught up, and follows the source. When you are ready to switch over:
  1. Stop the applications that write to the source. Let the projections catch up first.
  2. Press Ctrl-C once. The import then copies and verifies the rest.`

const VERIFIED_ONCE = `
Each event was verified when it was copied. If the source's events have been transformed or retagged since, run the import again without --follow.`

/** Says what an import leaves behind. */
function notCopied({ isFile, hasCut, hasDcb }: Record<'isFile' | 'hasCut' | 'hasDcb', boolean>): string {
  if (isFile) return 'A file has only events: no snapshots, scheduled events or persistent streams.'
  const beyondProtocol = ['scheduled events (including deadlines)', ...(hasDcb ? ['DCB snapshots'] : [])]
  const others = [
    ...(hasCut ? ['persistent streams'] : []),
    'users',
    'applications',
    'plugins',
    'context properties'
  ]
  return `The protocol cannot list ${formatList(beyondProtocol, 'or')}, so they are not copied. Neither are ${formatList(others, 'or')}.`
}

/** The steps after a complete import. */
function switchOver(
  contexts: readonly { readonly context: string; readonly sourceContext: string }[],
  isEveryContext: boolean
): string {
  const names = formatList(contexts.map(({ context }) => context))
  return `
The copy is complete: the target has every event of ${names}. ${isEveryContext ? 'The source lists no other contexts for this token.' : 'Any other contexts of the source were not copied.'}

To switch over:
  1. Make sure that no application can write to the source. If one has written since, run this command again.
  2. Point the applications to the target (axon.axonserver.servers), and start them. Their tracking tokens remain valid.
  3. Schedule again any events and deadlines that were pending in the source.
  4. Back up the target, and keep the source's data until you are sure.

To go back:
  The source is unchanged. Until an application has written to the target, just point the applications to the source again.
  After that, stop them, and first copy the new events back, with any TLS options and tokens swapped:
${contexts.map(({ context, sourceContext }) => `    myelin import --from TARGET:8124 -S http://SOURCE:8024 -c ${context}${context === sourceContext ? '' : ` --into ${sourceContext}`}`).join('\n')}`
}
