import { setTimeout as delay } from 'node:timers/promises'
import { Interruption } from '../../../../src/cli/cli-command.js'
import type { ParsedArguments } from '../../../../src/cli/options.js'
import { counted, Progress } from '../../../../src/cli/progress.js'
import { type CommandContext, Connections } from '../connections.js'
import { checkContextName } from '../target-context.js'
import { Database } from './database.js'
import type { Destination } from './kept-tokens.js'
import { SearchSchedule } from './search-schedule.js'
import { type Invocation, openSides, type Sides } from './sides.js'
import { describeRefusal, SwitchOver } from './switch-over.js'
import { guardAgainstReplacement, type Rehearsal, type Transfer } from './transfer.js'

const FOLLOW_INTERVAL_MS = 200
const LAG_INTERVAL_MS = 2000

/** Runs a migration in either direction: opens both sides, and follows the source until the user asks it to finish. */
export class Migration implements Invocation {
  readonly signal: AbortSignal
  readonly connections: Connections
  readonly #aborted = new AbortController()
  readonly #databases: Database[] = []
  #interrupted!: AbortSignal
  /** While following, Ctrl-C asks the migration to finish. At any other time it aborts the migration, as SIGTERM always does. */
  #isFollowing = false
  #convertedTokens = 0

  private constructor(
    readonly args: ParsedArguments,
    readonly command: CommandContext,
    readonly destination: Destination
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
    const migration = new Migration(args, command, destination)
    try {
      const summary = {
        dryRun: args.has('dry-run'),
        ...(await work(migration)),
        convertedTokens: migration.#convertedTokens
      }
      if (command.server.isJson) command.terminal.print(`${JSON.stringify(summary)}\n`)
    } catch (error) {
      throw migration.signal.aborted ? new Error('Interrupted. Run the same command again to resume') : error
    } finally {
      await migration.#close()
    }
  }

  /** Finds the tables, and says what it has found. Writes nothing. */
  open(url: string, context: string): Promise<Sides> {
    const { args, command, signal } = this
    checkContextName(context)
    const onRetry = (message: string) => command.terminal.showStatus(message)
    for (const other of [url, ...args.values('token-store')])
      this.#databases.push(new Database(other, { signal, onRetry }))
    return openSides(this, this.#databases, context)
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

  /** Ends a dry run. With `--switch-over`, it fails if that would be refused even after the applications have stopped. */
  async finishDryRun(sides: Sides, rehearsal: Rehearsal): Promise<void> {
    const hasObstacles = await new SwitchOver(this, sides, rehearsal).preview()
    const summary = `The events can be copied${hasObstacles ? ', but the switch-over would be refused' : ''}. Nothing was written`
    if (hasObstacles && this.args.has('switch-over')) throw new Error(summary)
    this.say('', `${summary}.`)
  }

  /** Follows the source if asked to, and then checks that the copy is complete, or switches over. */
  async finish(sides: Sides, unguarded: Transfer): Promise<void> {
    const [follows, isSwitchOver] = [this.args.has('follow'), this.args.has('switch-over')]
    const transfer = guardAgainstReplacement(unguarded, sides)
    const switchOver = new SwitchOver(this, sides, transfer)
    // What is in the way should be known before the applications stop.
    if (follows && isSwitchOver) await switchOver.preview()
    this.signal.throwIfAborted()
    this.#isFollowing = follows
    if (follows) this.say(following(isSwitchOver))
    for (;;) {
      if (follows) await this.#follow(sides, transfer, switchOver)
      const obstacles = await (isSwitchOver ? switchOver.attempt() : switchOver.completeCopy())
      if (obstacles.length === 0) break
      const refusal = describeRefusal(obstacles)
      // A new run would verify every event again, while the applications are down.
      if (!follows || !isSwitchOver)
        throw new Error(`${refusal}\nThe copied events are kept. Run the command again`)
      this.#listenForInterruption()
      this.say('', refusal, 'The copy goes on following. Press Ctrl-C to try again, or twice to quit.')
    }
    this.#convertedTokens = switchOver.convertedTokens
    if (isSwitchOver) this.say('', await transfer.nextSteps())
    else
      this.say(
        'The tokens have not been converted. To switch over, run the command again with --switch-over.'
      )
  }

  #listenForInterruption(): void {
    const interrupted = this.command.terminal.interruption()
    interrupted.addEventListener('abort', () => {
      const isCtrlC = interrupted.reason instanceof Interruption && interrupted.reason.signalName === 'SIGINT'
      if (!(isCtrlC && this.#isFollowing)) this.#aborted.abort()
    })
    this.#interrupted = interrupted
  }

  async #follow({ stores }: Sides, transfer: Transfer, switchOver: SwitchOver): Promise<void> {
    const thoroughSearches = new SearchSchedule()
    let [changedAtMs, lagsAtMs, lags] = [performance.now(), 0, '']
    while (!this.#interrupted.aborted) {
      const startedMs = performance.now()
      const isThorough = thoroughSearches.isDue(startedMs)
      const count = await transfer.catchUp(isThorough)
      const nowMs = performance.now()
      if (isThorough) thoroughSearches.record(startedMs, nowMs)
      if (count > 0) changedAtMs = nowMs
      if (nowMs >= lagsAtMs && stores.length > 0) {
        lags = `, ${await switchOver.describeLags()}`
        lagsAtMs = performance.now() + LAG_INTERVAL_MS
      }
      const idleSeconds = Math.floor((nowMs - changedAtMs) / 1000)
      this.command.terminal.showStatus(
        `Following: ${counted(transfer.shared(), 'event')}, ${idleSeconds === 0 ? 'still growing' : `idle for ${idleSeconds} s`}${lags}`
      )
      await delay(FOLLOW_INTERVAL_MS)
    }
  }

  async #close(): Promise<void> {
    // A page that is being read ahead must not delay the exit.
    this.#aborted.abort()
    await Promise.all([this.connections.close(), ...this.#databases.map(database => database.close())])
  }
}

const following = (isSwitchOver: boolean) => `
The copy has caught up, and follows the source. When you are ready${isSwitchOver ? ' to switch over' : ''}:
  1. Stop the traffic to the applications, and wait until the status says that all processors have caught up.
  2. Stop the applications.
  3. Press Ctrl-C once. The command then copies the rest${isSwitchOver ? ', and converts the tokens' : ''}. To quit instead, press it twice.`
