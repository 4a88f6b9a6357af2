import { setTimeout as delay } from 'node:timers/promises'
import { confirmName, isPrompting } from '../../../../src/cli/commands/admin/prompts.js'
import { counted } from '../../../../src/cli/progress.js'
import type { Invocation, Sides } from './sides.js'
import { describeLags, TokenConversion } from './token-conversion.js'
import type { TokenOptions } from './token-plan.js'
import type { Rehearsal } from './transfer.js'

/** The source counts as idle if it stores no event for this long. */
const IDLE_MS = 1000

interface Review {
  readonly conversion: TokenConversion
  readonly obstacles: string[]
}

/** Checks that the applications have stopped and the copy is complete, and converts the tokens. An obstacle is a sentence for the user. */
export class SwitchOver {
  /** The number of tokens that the attempts so far have converted. */
  convertedTokens = 0

  constructor(
    private readonly migration: Invocation,
    private readonly sides: Sides,
    private readonly transfer: Rehearsal
  ) {}

  /** Shows what would happen to the tokens. Returns whether anything besides running applications stands in the way. */
  async preview(): Promise<boolean> {
    const { migration } = this
    const { conversion, obstacles } = await this.#plan(() => this.transfer.catchUp(false))
    migration.say('', ...conversion.describe())
    if (conversion.claims.length > 0)
      migration.say(
        'These processors run, and have to be stopped for the switch-over:',
        ...indent(conversion.claims)
      )
    if (obstacles.length > 0)
      migration.say('This stands in the way of the switch-over:', ...indent(obstacles))
    return obstacles.length > 0
  }

  /** Throws if the tokens were converted for another context, whose events are then the ones that belong in the table. */
  async checkContext(): Promise<void> {
    const { mismatches } = (await this.#plan(async () => {})).conversion
    if (mismatches.length > 0) throw new Error([...mismatches, 'Nothing was written'].join('\n'))
  }

  /** Describes the processors' lag for the status line. */
  describeLags(): Promise<string> {
    return describeLags(this.sides.stores, this.#tokenOptions())
  }

  /** Copies the remaining events without converting tokens. Returns why the copy is incomplete, or an empty list. */
  async completeCopy(): Promise<string[]> {
    await this.transfer.catchUp(false)
    const growth = await this.#findGrowth(true)
    if (growth.length === 0) this.migration.say('', `The copy is complete. ${this.#describeShared()}`)
    return growth
  }

  /** Copies the remaining events, and converts the tokens if the user confirms. Returns the obstacles, or an empty list on success. */
  async attempt(): Promise<string[]> {
    await this.transfer.catchUp(false)
    // The user may take minutes to confirm, so all holes are searched only after the prompt.
    const asks = isPrompting(this.migration.args)
    const { conversion, obstacles } = await this.#review(!asks)
    if (obstacles.length > 0) return obstacles
    this.migration.say('', this.#describeShared(), ...conversion.describe())
    const objections = asks ? await this.#confirm(conversion) : []
    return objections.length > 0 ? objections : this.#convert(conversion)
  }

  async #confirm(conversion: TokenConversion): Promise<string[]> {
    const { args, destination, signal } = this.migration
    const { changeCount } = conversion
    const warning = `This converts ${counted(changeCount, 'token')}. The applications then run only on ${destination === 'myelin' ? 'Myelin' : 'PostgreSQL'}.`
    const declined =
      changeCount > 0 && (await confirmName(args, this.sides.context, warning, signal).catch(asSentence))
    if (declined) return [declined]
    const current = await this.#review(true)
    if (current.obstacles.length > 0) return current.obstacles
    return current.conversion.isSameAs(conversion) ? [] : ['The tokens have changed since they were shown.']
  }

  async #convert(conversion: TokenConversion): Promise<string[]> {
    const { destination, context, order, shared } = this.#tokenOptions()
    const record = { destination, context, events: shared, orderDigest: order.digest(shared) }
    try {
      for await (const { count, line } of conversion.apply(record)) {
        this.convertedTokens += count
        this.migration.say(line)
      }
      return []
    } catch (error) {
      return [
        asSentence(error as Error),
        'Not all databases have been converted. The next attempt converts the rest.'
      ]
    }
  }

  /** Plans the conversion, and also reports new events and claimed tokens as obstacles. */
  async #review(isThorough: boolean): Promise<Review> {
    let growth: string[] = []
    const { conversion, obstacles } = await this.#plan(async () => {
      growth = await this.#findGrowth(isThorough)
    })
    const advice =
      conversion.claims.length > 0
        ? ['Stop these applications. A claim that one has left behind expires after 30 s.']
        : []
    return { conversion, obstacles: [...growth, ...conversion.claims, ...advice, ...obstacles] }
  }

  /** Reads the tokens and plans their conversion. `catchUp` runs in between, so that every event that a token names has been ordered. */
  async #plan(catchUp: () => Promise<unknown>): Promise<Review> {
    const { stores, table } = this.sides
    const conversion = await TokenConversion.read(stores)
    await catchUp()
    await conversion.plan(this.#tokenOptions())
    const standby = (await table.database.isStandby())
      ? [
          `The ${table.database.name} is a standby, which may lack the last events. Switch over with the URL of the primary.`
        ]
      : []
    return { conversion, obstacles: [...standby, ...conversion.obstacles] }
  }

  /**
   * Watches the source for a moment, and searches the holes meanwhile. Open transactions are checked first, so that one which commits is
   * found as a new row.
   */
  async #findGrowth(isThorough: boolean): Promise<string[]> {
    const { table, context, sorter } = this.sides
    const idleAtMs = performance.now() + IDLE_MS
    const hasWriters = await table.hasWriters()
    let count = await this.transfer.catchUp(isThorough)
    await delay(Math.max(0, idleAtMs - performance.now()))
    count += (await this.transfer.catchUp(false)) + sorter.waitingRows
    const source = this.migration.destination === 'myelin' ? `The ${table.name}` : `Context ${context}`
    if (count > 0) return [`${source} is still receiving events. Stop the applications that write to it.`]
    return hasWriters ? [`A transaction that writes to ${table.name} is still open. Let it end.`] : []
  }

  #tokenOptions(): TokenOptions {
    const { args, destination } = this.migration
    const { context, sorter, log, head } = this.sides
    const shared = this.transfer.shared()
    return {
      destination,
      context,
      order: sorter.order,
      shared,
      isContextAhead: head > shared,
      isDcb: log?.isDcb === true,
      except: args.list('except'),
      multiSources: args.list('multi-source')
    }
  }

  #describeShared(): string {
    const { context, table, sorter } = this.sides
    const skipped =
      sorter.skippedRows > 0 ? `, and --skip has left out ${counted(sorter.skippedRows, 'row')}` : ''
    return `Context ${context} and ${table.name} share ${counted(this.transfer.shared(), 'event')}${skipped}.`
  }
}

export function describeRefusal(obstacles: readonly string[]): string {
  return ['Cannot switch over yet:', ...indent(obstacles)].join('\n')
}

function asSentence({ message }: Error): string {
  return `${message.replace(/^./, first => first.toUpperCase())}.`
}

function indent(lines: readonly string[]): string[] {
  return lines.map(line => `  ${line}`)
}
