import { setTimeout as delay } from 'node:timers/promises'
import { confirmName, isPrompting } from '../../../../src/cli/commands/admin/prompts.js'
import { type ParsedArguments, UsageError } from '../../../../src/cli/options.js'
import { counted, Progress } from '../../../../src/cli/progress.js'
import { type CommandContext, Connections } from '../connections.js'
import type { EventLog } from '../event-log.js'
import { Database } from './database.js'
import type { Destination } from './kept-tokens.js'
import { type Invocation, openSides, type Sides } from './sides.js'
import { describeLags, TokenConversion } from './token-conversion.js'
import type { TokenOptions } from './token-plan.js'

const FOLLOW_INTERVAL_MS = 200
/** A side counts as idle if it stores no event for this long. */
const IDLE_MS = 1000
/** Searches of all holes take at most a twentieth of the time, however many there are. */
const THOROUGH_PAUSE_FACTOR = 20
const LAG_INTERVAL_MS = 2000
/** A failover can lose only the last transactions, so the last rows show whether it has. */
const RECHECKED_ROWS = 10_000

/** One direction of a migration. */
export interface Transfer {
  /** The context. Undefined in a dry run. */
  readonly log?: EventLog
  /** Returns the number of events that both sides have. */
  shared(): number
  /**
   * Copies and verifies the events that the destination lacks. Returns how many the source has gained since the last call. See `RowSorter`
   * for `isThorough`.
   */
  catchUp(isThorough: boolean): Promise<number>
  /** Returns what the team has to do once the tokens are converted. */
  nextSteps?(): Promise<string>
}

/** Runs a migration in either direction: opens both sides, follows the source, and switches over. */
export class Migration implements Invocation {
  readonly signal: AbortSignal
  readonly connections: Connections
  /** The number of tokens that this run has converted. */
  convertedTokens = 0
  readonly #aborted = new AbortController()
  readonly #databases: Database[] = []
  #sides: Sides | undefined
  /** Tells the database's server from one that takes over. */
  #identity = ''
  /** Unlike Ctrl-C, a request to terminate never starts a switch-over. */
  readonly #terminate = () => this.#aborted.abort()
  #interrupted!: AbortSignal
  /** While following, an interruption asks the migration to finish. At any other time it aborts the migration. */
  #isFollowing = false

  private constructor(
    readonly args: ParsedArguments,
    readonly command: CommandContext,
    private readonly destination: Destination
  ) {
    this.signal = this.#aborted.signal
    this.connections = new Connections(undefined, command, this.signal)
    this.#listenForInterruption()
    process.on('SIGTERM', this.#terminate)
  }

  /** `work` returns the output for `-o json`. */
  static async run(
    args: ParsedArguments,
    command: CommandContext,
    destination: Destination,
    work: (migration: Migration) => Promise<object>
  ): Promise<undefined> {
    const migration = new Migration(args, command, destination)
    try {
      const summary = {
        dryRun: args.has('dry-run'),
        ...(await work(migration)),
        convertedTokens: migration.convertedTokens
      }
      if (command.server.isJson) command.terminal.print(`${JSON.stringify(summary)}\n`)
    } catch (error) {
      throw migration.signal.aborted ? new Error('Interrupted. Run the same command again to resume') : error
    } finally {
      await migration.#close()
    }
  }

  /** Finds the tables, and says what it has found. Writes nothing. */
  async open(url: string, context: string): Promise<Sides> {
    const { args, command, signal } = this
    if (!/^[a-zA-Z][\w-]*$/.test(context))
      throw new UsageError(`"${context}" is not a valid name for a context that stores events`)
    const onRetry = (message: string) => command.terminal.showStatus(message)
    for (const other of [url, ...args.values('token-store')])
      this.#databases.push(new Database(other, { signal, onRetry }))
    this.#identity = await this.#databases[0]!.identify()
    this.#sides = await openSides(this, this.#databases, context)
    return this.#sides
  }

  say(...lines: readonly string[]): void {
    const { server, terminal, warn } = this.command
    for (const line of lines)
      if (server.isJson) warn(line)
      else terminal.print(`${line}\n`)
  }

  /** Returns undefined while following, which has a status of its own. */
  progress(label: string, unit = 'events'): Progress | undefined {
    return this.#isFollowing ? undefined : new Progress(this.command.terminal, label, unit)
  }

  /** Shows what a switch-over would do with the tokens. Returns whether anything besides running applications stands in its way. */
  async previewSwitchOver(transfer: Transfer): Promise<boolean> {
    const { conversion, obstacles } = await this.#review(transfer, () => this.#catchUp(transfer, false))
    this.say('', ...conversion.describe())
    if (conversion.claims.length > 0)
      this.say(
        'These processors run, and have to be stopped for the switch-over:',
        ...indent(conversion.claims)
      )
    if (obstacles.length > 0) this.say('This stands in the way of the switch-over:', ...indent(obstacles))
    return obstacles.length > 0
  }

  /** Ends a dry run. With `--switch-over`, it fails if that would be refused even after the applications have stopped. */
  async finishDryRun(transfer: Transfer): Promise<void> {
    const hasObstacles = await this.previewSwitchOver(transfer)
    const summary = `The events can be copied${hasObstacles ? ', but the switch-over would be refused' : ''}. Nothing was written`
    if (hasObstacles && this.args.has('switch-over')) throw new Error(summary)
    this.say('', `${summary}.`)
  }

  /** Follows the source if asked to, and then checks that the copy is complete, or switches over. */
  async finish(transfer: Transfer): Promise<void> {
    const [follows, isSwitchOver] = [this.args.has('follow'), this.args.has('switch-over')]
    // What is in the way should be known before the applications stop.
    if (follows && isSwitchOver) await this.previewSwitchOver(transfer)
    this.signal.throwIfAborted()
    this.#isFollowing = follows
    if (follows) this.say(following(isSwitchOver))
    for (;;) {
      if (follows) await this.#follow(transfer)
      const obstacles = await this.#conclude(transfer)
      if (obstacles.length === 0) return
      const refusal = ['Cannot switch over yet:', ...indent(obstacles)].join('\n')
      // A new run would verify every event again, while the applications are down.
      if (!follows || !isSwitchOver)
        throw new Error(`${refusal}\nThe copied events are kept. Run the command again`)
      this.#listenForInterruption()
      this.say('', refusal, 'The copy goes on following. Press Ctrl-C to try again, or twice to quit.')
    }
  }

  #listenForInterruption(): void {
    this.#interrupted = this.command.terminal.interruption()
    this.#interrupted.addEventListener('abort', () => this.#isFollowing || this.#aborted.abort())
  }

  async #follow(transfer: Transfer): Promise<void> {
    const { stores } = this.#sides!
    let [changedAtMs, thoroughAtMs, lagsAtMs, lags] = [performance.now(), 0, 0, '']
    while (!this.#interrupted.aborted) {
      const startedMs = performance.now()
      const isThorough = startedMs >= thoroughAtMs
      const count = await this.#catchUp(transfer, isThorough)
      const nowMs = performance.now()
      if (isThorough) thoroughAtMs = nowMs + THOROUGH_PAUSE_FACTOR * (nowMs - startedMs)
      if (count > 0) changedAtMs = nowMs
      if (nowMs >= lagsAtMs && stores.length > 0) {
        lags = `, ${await describeLags(stores, this.#tokenOptions(transfer))}`
        lagsAtMs = performance.now() + LAG_INTERVAL_MS
      }
      const idleSeconds = Math.floor((nowMs - changedAtMs) / 1000)
      this.command.terminal.showStatus(
        `Following: ${counted(transfer.shared(), 'event')}, ${idleSeconds === 0 ? 'still growing' : `idle for ${idleSeconds} s`}${lags}`
      )
      await delay(FOLLOW_INTERVAL_MS)
    }
  }

  /** Throws if another server has taken over the database, and lacks rows that have been copied. */
  async #catchUp(transfer: Transfer, isThorough: boolean): Promise<number> {
    const { table, rows } = this.#sides!
    const shared = transfer.shared()
    const count = await transfer.catchUp(isThorough)
    const identity = await table.database.identify()
    if (identity !== this.#identity && transfer.log !== undefined)
      await rows.checkUnchanged(transfer.log, {
        from: Math.max(0, shared - RECHECKED_ROWS),
        to: transfer.shared()
      })
    this.#identity = identity
    return count
  }

  /** Returns what prevents the switch-over. If nothing does, and the user has asked for it, it has taken place. */
  async #conclude(transfer: Transfer): Promise<string[]> {
    await this.#catchUp(transfer, false)
    if (!this.args.has('switch-over')) {
      const growth = await this.#findGrowth(transfer, true)
      if (growth.length === 0)
        this.say(
          '',
          `The copy is complete. ${this.#describeShared(transfer)}`,
          'The tokens have not been converted. To switch over, run the command again with --switch-over.'
        )
      return growth
    }
    // The user may take minutes to confirm, so all holes are searched only after the prompt.
    const asks = isPrompting(this.args)
    const { conversion, obstacles } = await this.#reviewSwitchOver(transfer, !asks)
    if (obstacles.length > 0) return obstacles
    this.say('', this.#describeShared(transfer), ...conversion.describe())
    const failures = [...(asks ? await this.#confirm(conversion, transfer) : [])]
    if (failures.length === 0) failures.push(...(await this.#convert(conversion, transfer)))
    if (failures.length === 0)
      this.say('', (await transfer.nextSteps?.()) ?? 'The applications have already moved.')
    return failures
  }

  async #confirm(conversion: TokenConversion, transfer: Transfer): Promise<string[]> {
    const { changeCount } = conversion
    const warning = `This converts ${counted(changeCount, 'token')}. The applications then run only on ${this.destination === 'myelin' ? 'Myelin' : 'PostgreSQL'}.`
    const declined =
      changeCount > 0 && (await confirmName(this.args, this.#sides!.context, warning).catch(asSentence))
    if (declined) return [declined]
    const current = await this.#reviewSwitchOver(transfer, true)
    if (current.obstacles.length > 0) return current.obstacles
    return current.conversion.isSameAs(conversion) ? [] : ['The tokens have changed since they were shown.']
  }

  async #convert(conversion: TokenConversion, transfer: Transfer): Promise<string[]> {
    const { destination, context, order, shared } = this.#tokenOptions(transfer)
    try {
      for await (const { count, line } of conversion.apply({
        destination,
        context,
        events: shared,
        orderDigest: order.digest(shared)
      })) {
        this.convertedTokens += count
        this.say(line)
      }
      return []
    } catch (error) {
      return [
        asSentence(error as Error),
        'Not all databases have been converted. The next attempt converts the rest.'
      ]
    }
  }

  async #reviewSwitchOver(transfer: Transfer, isThorough: boolean): Promise<Review> {
    let growth: string[] = []
    const { conversion, obstacles } = await this.#review(transfer, async () => {
      growth = await this.#findGrowth(transfer, isThorough)
    })
    const advice =
      conversion.claims.length > 0
        ? ['Stop these applications. A claim that one has left behind expires after 30 s.']
        : []
    return { conversion, obstacles: [...growth, ...conversion.claims, ...advice, ...obstacles] }
  }

  /** @param catchUp Gives the order the events that have arrived until the tokens were read. */
  async #review(transfer: Transfer, catchUp: () => Promise<unknown>): Promise<Review> {
    const { stores, table } = this.#sides!
    const conversion = await TokenConversion.read(stores)
    await catchUp()
    await conversion.plan(this.#tokenOptions(transfer))
    const standby = (await table.database.isStandby())
      ? [
          `The ${table.database.name} is a standby, which may lack the last events. Switch over with the URL of the primary.`
        ]
      : []
    return { conversion, obstacles: [...standby, ...conversion.obstacles] }
  }

  #tokenOptions(transfer: Transfer): TokenOptions {
    const { context, sorter, log, head } = this.#sides!
    const shared = transfer.shared()
    return {
      destination: this.destination,
      context,
      order: sorter.order,
      shared,
      isContextAhead: head > shared,
      isDcb: log?.isDcb === true,
      except: this.args.list('except'),
      multiSources: this.args.list('multi-source')
    }
  }

  /**
   * Watches the source for a moment, and searches the holes meanwhile. Open transactions are checked first, so that one which commits is
   * found as a new row.
   */
  async #findGrowth(transfer: Transfer, isThorough: boolean): Promise<string[]> {
    const { table, context, sorter } = this.#sides!
    const idleAtMs = performance.now() + IDLE_MS
    const hasWriters = await table.hasWriters()
    let count = await this.#catchUp(transfer, isThorough)
    await delay(Math.max(0, idleAtMs - performance.now()))
    count += (await this.#catchUp(transfer, false)) + sorter.waitingRows
    const source = this.destination === 'myelin' ? `The ${table.name}` : `Context ${context}`
    if (count > 0) return [`${source} is still receiving events. Stop the applications that write to it.`]
    return hasWriters ? [`A transaction that writes to ${table.name} is still open. Let it end.`] : []
  }

  #describeShared(transfer: Transfer): string {
    const { context, table, sorter } = this.#sides!
    const skipped =
      sorter.skippedRows > 0 ? `, and --skip has left out ${counted(sorter.skippedRows, 'row')}` : ''
    return `Context ${context} and ${table.name} share ${counted(transfer.shared(), 'event')}${skipped}.`
  }

  async #close(): Promise<void> {
    process.off('SIGTERM', this.#terminate)
    // A page that is being read ahead must not delay the exit.
    this.#aborted.abort()
    await Promise.all([this.connections.close(), ...this.#databases.map(database => database.close())])
  }
}

interface Review {
  readonly conversion: TokenConversion
  readonly obstacles: string[]
}

function asSentence({ message }: Error): string {
  return `${message.replace(/^./, first => first.toUpperCase())}.`
}

function indent(lines: readonly string[]): string[] {
  return lines.map(line => `  ${line}`)
}

const following = (isSwitchOver: boolean) => `
The copy has caught up, and follows the source. When you are ready${isSwitchOver ? ' to switch over' : ''}:
  1. Stop the traffic to the applications, and wait until the status says that all processors have caught up.
  2. Stop the applications.
  3. Press Ctrl-C once. The command then copies the rest${isSwitchOver ? ', and converts the tokens' : ''}. To quit instead, press it twice.`
