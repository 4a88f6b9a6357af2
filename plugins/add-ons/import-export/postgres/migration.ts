import { setTimeout as delay } from 'node:timers/promises'
import { confirmName, isPrompting, requireConfirmable } from '../../../../src/cli/commands/admin/prompts.js'
import { type ParsedArguments, UsageError } from '../../../../src/cli/options.js'
import { counted, formatCount, Progress } from '../../../../src/cli/progress.js'
import { type CommandContext, Connections } from '../connections.js'
import { Database } from './database.js'
import { type Invocation, openSides, type Sides } from './sides.js'
import { TokenConversion } from './token-conversion.js'
import type { Destination } from './token-plan.js'

const FOLLOW_INTERVAL_MS = 200
/** A side counts as idle if it stores no event for this long. */
const IDLE_MS = 1000
/** Searches of all holes take at most a twentieth of the time, however many there are. */
const THOROUGH_PAUSE_FACTOR = 20

/** One direction of a migration. */
export interface Transfer {
  /**
   * Copies and verifies the events that the destination lacks. Returns how many the source has gained since the last call. See `RowSorter`
   * for `isThorough`.
   */
  catchUp(isThorough: boolean): Promise<number>
  /** Returns what the team has to do once the tokens are converted. */
  nextSteps(): Promise<string>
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
  }

  /** `work` returns the output for `-o json`. */
  static async run(
    args: ParsedArguments,
    command: CommandContext,
    destination: Destination,
    work: (migration: Migration) => Promise<object>
  ): Promise<undefined> {
    if (args.has('switch-over') && !args.has('dry-run'))
      requireConfirmable(args, '--switch-over changes the tokens of the applications.')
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

  /**
   * Shows what a switch-over would do with the tokens, and what stands in its way. Returns whether anything does besides running
   * applications.
   *
   * @param catchUp Gives the order the events that have arrived until the tokens were read.
   */
  async previewSwitchOver(catchUp: () => Promise<unknown>): Promise<boolean> {
    const { conversion, obstacles } = await this.#review(catchUp)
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
  async finishDryRun(catchUp: () => Promise<unknown>): Promise<void> {
    const hasObstacles = await this.previewSwitchOver(catchUp)
    if (hasObstacles && this.args.has('switch-over'))
      throw new Error('The switch-over would be refused. Nothing was written')
    this.say('', 'The events can be copied. Nothing was written.')
  }

  /** Follows the source if asked to, and then checks that the copy is complete, or switches over. */
  async finish(transfer: Transfer): Promise<void> {
    const [follows, isSwitchOver] = [this.args.has('follow'), this.args.has('switch-over')]
    // What is in the way should be known before the applications stop.
    if (follows && isSwitchOver) await this.previewSwitchOver(() => transfer.catchUp(false))
    for (;;) {
      if (follows) await this.#follow(transfer)
      const obstacles = await this.#conclude(transfer)
      if (obstacles.length === 0) return
      const refusal = ['Cannot switch over yet:', ...indent(obstacles)].join('\n')
      // A new run would verify every event again, while the applications are down.
      if (!follows || !isSwitchOver)
        throw new Error(`${refusal}\nThe copied events are kept. Run the command again`)
      this.#listenForInterruption()
      this.say('', refusal)
    }
  }

  #listenForInterruption(): void {
    this.#interrupted = this.command.terminal.interruption()
    this.#interrupted.addEventListener('abort', () => this.#isFollowing || this.#aborted.abort())
  }

  async #follow(transfer: Transfer): Promise<void> {
    this.signal.throwIfAborted()
    this.#isFollowing = true
    this.say(following(this.args.has('switch-over')))
    let [changedAtMs, thoroughAtMs] = [performance.now(), 0]
    while (!this.#interrupted.aborted) {
      const startedMs = performance.now()
      const isThorough = startedMs >= thoroughAtMs
      const count = await transfer.catchUp(isThorough)
      const nowMs = performance.now()
      if (isThorough) thoroughAtMs = nowMs + THOROUGH_PAUSE_FACTOR * (nowMs - startedMs)
      if (count > 0) changedAtMs = nowMs
      const idleSeconds = Math.floor((nowMs - changedAtMs) / 1000)
      this.command.terminal.showStatus(
        `Following: ${formatCount(this.#sides!.sorter.order.length)} events verified, ${idleSeconds === 0 ? 'new events are arriving' : `no new event for ${idleSeconds} s`}`
      )
      await delay(FOLLOW_INTERVAL_MS)
    }
  }

  /** Returns what prevents the switch-over. If nothing does, and the user has asked for it, it has taken place. */
  async #conclude(transfer: Transfer): Promise<string[]> {
    const { table, context } = this.#sides!
    await transfer.catchUp(false)
    if (!this.args.has('switch-over')) {
      const growth = await this.#findGrowth(transfer)
      if (growth.length === 0)
        this.say(
          '',
          `The copy is complete: context ${context} and ${table.name} share ${this.#describeEvents()}.`,
          'The tokens have not been converted. To switch over, run the command again with --switch-over.'
        )
      return growth
    }
    const { conversion, obstacles } = await this.#reviewSwitchOver(transfer)
    if (obstacles.length > 0) return obstacles
    this.say(
      '',
      `Context ${context} and ${table.name} share ${this.#describeEvents()}.`,
      ...conversion.describe()
    )
    if (conversion.changeCount > 0) {
      const failures = await this.#convert(conversion, transfer)
      if (failures.length > 0) return failures
    }
    this.say('', await transfer.nextSteps())
    return []
  }

  async #convert(conversion: TokenConversion, transfer: Transfer): Promise<string[]> {
    const asSentence = (error: Error) => [`${error.message.replace(/^./, first => first.toUpperCase())}.`]
    const warning = `This converts ${counted(conversion.changeCount, 'token')}. The applications then run only on ${this.destination === 'myelin' ? 'Myelin' : 'PostgreSQL'}.`
    const declined = await confirmName(this.args, this.#sides!.context, warning).catch(asSentence)
    if (declined) return declined
    // The answer may have taken minutes.
    if (isPrompting(this.args)) {
      const current = await this.#reviewSwitchOver(transfer)
      if (current.obstacles.length > 0) return current.obstacles
      if (!current.conversion.isSameAs(conversion)) return ['The tokens have changed since they were shown.']
    }
    try {
      for await (const { count, line } of conversion.apply()) {
        this.convertedTokens += count
        this.say(line)
      }
      return []
    } catch (error) {
      return [
        ...asSentence(error as Error),
        'Not all databases have been converted. The next attempt converts the rest.'
      ]
    }
  }

  async #reviewSwitchOver(transfer: Transfer): Promise<{ conversion: TokenConversion; obstacles: string[] }> {
    let growth: string[] = []
    const { conversion, obstacles } = await this.#review(async () => {
      growth = await this.#findGrowth(transfer)
    })
    const advice =
      conversion.claims.length > 0
        ? ['Stop these applications. A claim that one has left behind expires after 30 s.']
        : []
    return { conversion, obstacles: [...growth, ...conversion.claims, ...advice, ...obstacles] }
  }

  async #review(
    catchUp: () => Promise<unknown>
  ): Promise<{ conversion: TokenConversion; obstacles: string[] }> {
    const { args, destination } = this
    const { stores, table, sorter, log } = this.#sides!
    const conversion = await TokenConversion.read(stores)
    await catchUp()
    await conversion.plan({
      destination,
      order: sorter.order,
      isDcb: log?.isDcb === true,
      except: args.list('except'),
      multiSources: args.list('multi-source')
    })
    const standby = (await table.isStandby())
      ? [
          `The ${table.database.name} is a standby, which may lack the last events. Switch over with the URL of the primary.`
        ]
      : []
    return { conversion, obstacles: [...standby, ...conversion.obstacles] }
  }

  /**
   * Watches the source for a moment, and searches all holes meanwhile. Open transactions are checked first, so that one which commits is
   * found as a new row.
   */
  async #findGrowth(transfer: Transfer): Promise<string[]> {
    const { table, context, sorter } = this.#sides!
    const idleAtMs = performance.now() + IDLE_MS
    const hasWriters = await table.hasWriters()
    let count = await transfer.catchUp(true)
    await delay(Math.max(0, idleAtMs - performance.now()))
    count += (await transfer.catchUp(false)) + sorter.waitingRows
    const source = this.destination === 'myelin' ? `The ${table.name}` : `Context ${context}`
    if (count > 0) return [`${source} is still receiving events. Stop the applications that write to it.`]
    return hasWriters ? [`A transaction that writes to ${table.name} is still open. Let it end.`] : []
  }

  #describeEvents(): string {
    const { order, skippedRows } = this.#sides!.sorter
    return `${counted(order.length, 'event')}${skippedRows > 0 ? `, and --skip has left out ${counted(skippedRows, 'row')}` : ''}`
  }

  async #close(): Promise<void> {
    // A page that is being read ahead must not delay the exit.
    this.#aborted.abort()
    await Promise.all([this.connections.close(), ...this.#databases.map(database => database.close())])
  }
}

function indent(lines: readonly string[]): string[] {
  return lines.map(line => `  ${line}`)
}

const following = (isSwitchOver: boolean) => `
The copy has caught up, and follows the source. When you are ready${isSwitchOver ? ' to switch over' : ''}:
  1. Stop the traffic to the applications, and let their processors catch up and stay idle for ten seconds.
  2. Stop the applications.
  3. Press Ctrl-C once. The command then copies the rest${isSwitchOver ? ', and converts the tokens' : ''}. To quit instead, press it twice.`
