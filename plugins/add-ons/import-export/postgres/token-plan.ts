/** Decides how the tokens of event processors change in a switch-over, and what prevents that. It reads and writes nothing. */
import { counted } from '../../../../src/cli/progress.js'
import { formatList, groupBy } from '../../../../src/kernel/index.js'
import type { RowOrder } from './row-order.js'
import {
  findParts,
  type GapsForm,
  mayHavePositions,
  type Position,
  replaceParts,
  type TokenPart
} from './serialized-token.js'
import type { TokenChange, TokenEntry, TokenTable } from './token-store.js'

/** Three times the framework's default. A running processor renews its claims every five seconds. */
const CLAIM_TIMEOUT_MS = 30_000
/** The framework puts a token's gaps into each of its queries. */
const GAPS_MAX = 1000
/** These tokens mean the same in every event store. */
const NEUTRAL_CLASS = /\.(ConfigToken|FirstTrackingToken|LatestTrackingToken)$/
const VERSION_5_CLASS = /^org\.axonframework\.messaging\./
const LEAVE_ALONE = 'If it no longer exists, or reads another event store, leave it alone with --except'
const CATCH_UP = 'Start it, let it catch up, and stop it again'

/** Where the applications move to. */
export type Destination = 'myelin' | 'postgres'

export interface TokenOptions {
  readonly destination: Destination
  readonly order: RowOrder
  readonly isDcb: boolean
  /** The processors and processing groups to leave alone. */
  readonly except: readonly string[]
  /** The sources of a `MultiSourceTrackingToken` that move. */
  readonly multiSources: readonly string[]
  readonly gapsForms: ReadonlyMap<TokenTable, GapsForm>
}

export interface TokenPlan {
  readonly changes: readonly TokenChange[]
  /** Describes the changes, and the tokens that stay for a reason that the user should check. */
  readonly lines: readonly string[]
  /** Processors that still run. */
  readonly claims: readonly string[]
  /** Everything else that prevents the changes. */
  readonly obstacles: readonly string[]
}

/** Says why a token cannot be converted, in a sentence whose subject is its processor. */
class Obstacle extends Error {}

export function planTokens(entries: readonly TokenEntry[], options: TokenOptions): TokenPlan {
  const changes: TokenChange[] = []
  const outcomes: { entry: TokenEntry; text: string }[] = []
  const claims = new Set<string>()
  const obstacles = new Set<string>()
  for (const entry of entries) {
    const { processor, token, claim } = entry
    const subject = entry.table.claim ? `Processor ${processor}` : `A dead letter of ${processor}`
    if (options.except.includes(processor)) outcomes.push({ entry, text: 'left alone, because of --except' })
    else if (token !== undefined && !mayHavePositions(token.type)) {
      if (!NEUTRAL_CLASS.test(token.type))
        outcomes.push({ entry, text: `left alone, because it is a ${token.type}` })
    } else {
      try {
        const change = token && convert(entry, options)
        // A processor whose token needs no change already runs on the new side.
        if (token !== undefined && change === undefined) continue
        if (change !== undefined) {
          changes.push({ entry, token: change.token })
          outcomes.push({ entry, text: change.description })
        }
      } catch (error) {
        if (!(error instanceof Obstacle)) throw error
        // The position of a running processor says nothing about where it will stop.
        if (!(isClaimed(entry) && error.cause === 'position')) obstacles.add(`${subject} ${error.message}.`)
      }
      if (isClaimed(entry)) claims.add(`${subject} is claimed by ${claim!.owner}.`)
    }
  }
  for (const processor of findUnevenProcessors(entries, changes))
    obstacles.add(
      `Processor ${processor} has to catch up, because its segments are at different positions. ${CATCH_UP}. ${LEAVE_ALONE}.`
    )
  return { changes, lines: describe(outcomes), claims: [...claims], obstacles: [...obstacles] }
}

function isClaimed({ claim }: TokenEntry): boolean {
  return claim !== undefined && claim.ageMs < CLAIM_TIMEOUT_MS
}

/**
 * Returns the stopped processors of version 5 whose segments have passed different events. That version's JPA store spreads the events
 * without an aggregate over all segments, whereas on a server they go to one, so some would be handled twice and others never.
 */
function findUnevenProcessors(entries: readonly TokenEntry[], changes: readonly TokenChange[]): string[] {
  const converted = new Map(
    changes.filter(({ token }) => VERSION_5_CLASS.test(token.type)).map(({ entry, token }) => [entry, token])
  )
  const processors = groupBy(
    entries.filter(({ table }) => table.claim !== undefined),
    ({ table, processor }) => JSON.stringify([table.oid, processor])
  )
  return [...processors.values()]
    .filter(segments => segments.some(entry => converted.has(entry)) && !segments.some(isClaimed))
    .filter(segments => {
      const texts = new Set(segments.map(entry => converted.get(entry)?.text ?? ''))
      // A merged token stands for two segments.
      return texts.size > 1 || [...texts][0]!.includes('"lowerSegmentToken"')
    })
    .map(([entry]) => entry!.processor)
}

/** Returns undefined if the token has no position in the store that the applications leave. */
function convert(entry: TokenEntry, options: TokenOptions) {
  const token = entry.token!
  const isDeadLetter = entry.table.claim === undefined
  const parts = selectParts(entry, options)
  if (parts.length === 0) return undefined
  if (options.isDcb && VERSION_5_CLASS.test(token.type))
    throw new Obstacle(
      'has a token of version 5, whose meaning in a DCB context depends on the storage engine. Leave it alone with --except, and set it by hand'
    )
  const replacements = parts.map(part => ({ part, ...translate(part.position, options.order, isDeadLetter) }))
  const moves = replacements.map(({ part, position, behind }) => {
    const lag = behind === 0 ? 'caught up' : `${counted(behind, 'event')} behind`
    return `${nameOf(part.position)} becomes ${nameOf(position)} (${lag})`
  })
  const wrapper = /\.(Replay|Merged|MultiSource)\w+$/.exec(token.type)?.[0].slice(1)
  return {
    token: replaceParts(token, replacements, options.gapsForms.get(entry.table)),
    description: isDeadLetter ? 'converted' : `${wrapper ? `in a ${wrapper}, ` : ''}${formatList(moves)}`
  }
}

function selectParts({ token }: TokenEntry, { destination, multiSources }: TokenOptions): TokenPart[] {
  let parts: TokenPart[]
  try {
    parts = findParts(token!)
  } catch (error) {
    throw new Obstacle(`has a token that cannot be read, because ${(error as Error).message}. ${LEAVE_ALONE}`)
  }
  const candidates = parts.filter(({ position }) => 'gaps' in position === (destination === 'myelin'))
  // Nothing in a token tells which store a source is, and a guess would convert another one when the command is repeated.
  const sources = [...new Set(candidates.flatMap(({ source }) => source ?? []))]
  if (
    sources.length > 0 &&
    !parts.some(({ source }) => source !== undefined && multiSources.includes(source))
  )
    throw new Obstacle(
      `reads several sources. Name the one that moves with --multi-source, such as ${formatList(sources, 'or')}. If none does, or it has no position yet, add --except`
    )
  return candidates.filter(({ source }) => source === undefined || multiSources.includes(source))
}

/** The token of a dead letter only accompanies its event, and no processor continues from it. So it need not be exact. */
function translate(
  from: Position,
  order: RowOrder,
  isDeadLetter: boolean
): { position: Position; behind: number } {
  const refuse = (reason: string) => new Obstacle(`${reason}. ${LEAVE_ALONE}`, { cause: 'position' })
  const mustCatchUp = `has to catch up, because no position on the other side stands for exactly the events that it has handled. ${CATCH_UP}`
  if ('gaps' in from) {
    if (from.index > Math.max(0, order.known.max))
      throw refuse(`is at index ${from.index}, beyond the last row`)
    const { count, isPrefix } = order.countPassed(from)
    if (!isPrefix && !isDeadLetter) throw refuse(mustCatchUp)
    return { position: { globalIndex: count - 1 }, behind: order.length - count }
  }
  const count = Math.max(0, from.globalIndex + 1)
  if (count > order.length) throw refuse(`is at token ${from.globalIndex}, beyond the last event`)
  const position =
    isDeadLetter && count > 0
      ? { index: order.indexesOf({ from: count - 1, to: count })[0]!, gaps: [] }
      : order.positionAfter(count, GAPS_MAX)
  if (position === undefined) throw refuse(mustCatchUp)
  return { position, behind: order.length - count }
}

function nameOf(position: Position): string {
  return 'gaps' in position ? `index ${position.index}` : `token ${position.globalIndex}`
}

/** Returns one line for all segments of a processor that have the same outcome. */
function describe(outcomes: readonly { entry: TokenEntry; text: string }[]): string[] {
  const groups = groupBy(outcomes, ({ entry, text }) =>
    JSON.stringify([entry.table.oid, entry.processor, text])
  )
  return [...groups.values()].map(group => {
    const { entry, text } = group[0]!
    const keys = group.map(({ entry }) => entry.key)
    const rows = entry.table.claim
      ? `${keys.length === 1 ? 'segment' : 'segments'} ${keys.join(', ')}`
      : counted(keys.length, 'dead letter')
    return `${entry.processor}, ${rows}: ${text}`
  })
}
