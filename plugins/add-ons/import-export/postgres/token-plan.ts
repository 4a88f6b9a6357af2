/** Decides how the tokens of event processors change in a switch-over, and what prevents that. It reads and writes nothing. */
import { counted } from '../../../../src/cli/progress.js'
import { formatList } from '../../../../src/kernel/index.js'
import type { Destination, History } from './kept-tokens.js'
import type { RowOrder } from './row-order.js'
import {
  findParts,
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
const MUST_CATCH_UP = 'has to catch up: start it without traffic, wait, and stop it again'
const IF_LOST =
  'If that copy is lost or has another name now, see "The way back" in docs/how-to/migrate-from-postgresql.md'

export interface TokenOptions {
  readonly destination: Destination
  readonly context: string
  readonly order: RowOrder
  /** The number of events that both sides have. */
  readonly shared: number
  /** Whether the context has further events, so that applications use it. */
  readonly isContextAhead: boolean
  readonly isDcb: boolean
  /** The processors and processing groups to leave alone. */
  readonly except: readonly string[]
  /** The sources of a `MultiSourceTrackingToken` that move. */
  readonly multiSources: readonly string[]
}

export interface TokenPlan {
  readonly changes: readonly TokenChange[]
  /** Says what happens to each token. */
  readonly lines: readonly string[]
  /** Processors that still run. */
  readonly claims: readonly string[]
  /** Everything else that prevents the changes. */
  readonly obstacles: readonly string[]
  /** The obstacles that are a `Mismatch`. */
  readonly mismatches: readonly string[]
}

/** Says why a token cannot be converted, in a sentence whose subject is its processor. */
class Obstacle extends Error {}

/** An obstacle that says nothing while the processor runs, because it will stop elsewhere. */
class PositionObstacle extends Obstacle {}

/** The token belongs to another context, or to another copy of this one. */
class Mismatch extends Obstacle {}

export function planTokens(
  entries: readonly TokenEntry[],
  histories: ReadonlyMap<TokenTable, History>,
  options: TokenOptions
): TokenPlan {
  const changes: TokenChange[] = []
  const outcomes: { entry: TokenEntry; text: string }[] = []
  const claims = new Set<string>()
  const obstacles = new Set<string>()
  const mismatches = new Set<string>()
  for (const entry of entries) {
    const { processor, token, claim, table } = entry
    const subject = table.claim ? `Processor ${processor}` : `A dead letter of ${processor}`
    if (options.except.includes(processor)) outcomes.push({ entry, text: 'left alone, because of --except' })
    else if (token !== undefined && !mayHavePositions(token.type)) {
      if (!NEUTRAL_CLASS.test(token.type))
        outcomes.push({ entry, text: `left alone, because it is a ${token.type}` })
    } else {
      let text = 'has no position yet'
      try {
        const change = token && convert(entry, histories.get(table), options)
        if (token !== undefined && change === undefined) {
          // Its processor may well run on the new side.
          outcomes.push({ entry, text: 'already converted' })
          continue
        }
        if (change !== undefined) changes.push({ entry, token: change.token })
        text = change?.description ?? text
      } catch (error) {
        if (!(error instanceof Obstacle)) throw error
        const sentence = `${subject} ${error.message}.`
        if (!(isClaimed(entry) && error instanceof PositionObstacle)) obstacles.add(sentence)
        if (error instanceof Mismatch) mismatches.add(sentence)
        text = 'cannot be converted yet'
      }
      if (isClaimed(entry)) claims.add(`${subject} is claimed by ${claim!.owner}.`)
      outcomes.push({ entry, text: isClaimed(entry) ? 'running' : text })
    }
  }
  for (const processor of findUnevenProcessors(entries, changes))
    obstacles.add(`Processor ${processor} has segments at different positions, and ${MUST_CATCH_UP}.`)
  return {
    changes,
    lines: describe(outcomes),
    claims: [...claims],
    obstacles: [...obstacles],
    mismatches: [...mismatches]
  }
}

/** Returns by how many events the slowest segment of each processor is behind, unless that has caught up. */
export function findLags(entries: readonly TokenEntry[], options: TokenOptions): Map<string, number> {
  const lags = new Map<string, number>()
  for (const entry of entries) {
    const { processor, token } = entry
    if (token === undefined || !mayHavePositions(token.type)) continue
    try {
      for (const { position } of selectParts(entry, options).filter(part => mustChange(part, options))) {
        const passed =
          'gaps' in position ? options.order.countPassed(position).count : position.globalIndex + 1
        if (options.shared - passed > (lags.get(processor) ?? 0)) lags.set(processor, options.shared - passed)
      }
    } catch (error) {
      if (!(error instanceof Obstacle)) throw error
    }
  }
  return lags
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
  const processors = Map.groupBy(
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
function convert(entry: TokenEntry, history: History | undefined, options: TokenOptions) {
  const token = entry.token!
  const isDeadLetter = entry.table.claim === undefined
  const all = selectParts(entry, options)
  for (const { position } of all)
    if ('globalIndex' in position && !isDeadLetter)
      checkOrigin(entry.processor, position.globalIndex, history, options)
  const parts = all.filter(part => mustChange(part, options))
  if (parts.length === 0) return undefined
  if (options.isDcb && VERSION_5_CLASS.test(token.type))
    throw new Obstacle(
      'has a token of version 5, whose meaning in a DCB context depends on the storage engine. It has to be set by hand'
    )
  const replacements = parts.map(part => ({ part, ...translate(part.position, options, isDeadLetter) }))
  const moves = replacements.map(({ part, position, passed }) => {
    const lag = passed >= options.shared ? 'caught up' : `${counted(options.shared - passed, 'event')} behind`
    return `${nameOf(part.position)} becomes ${nameOf(position)} (${lag})`
  })
  const wrapper = /\.(Replay|Merged|MultiSource)\w+$/.exec(token.type)?.[0].slice(1)
  return {
    token: replaceParts(token, replacements, history?.gapsForm),
    description: isDeadLetter ? 'converted' : `${wrapper ? `in a ${wrapper}, ` : ''}${formatList(moves)}`
  }
}

function mustChange({ position }: TokenPart, { destination }: TokenOptions): boolean {
  return 'gaps' in position === (destination === 'myelin')
}

/** Returns the parts that belong to the table or to the context. */
function selectParts({ token }: TokenEntry, { multiSources }: TokenOptions): TokenPart[] {
  let parts: TokenPart[]
  try {
    parts = findParts(token!)
  } catch (error) {
    throw new Obstacle(`has a token that cannot be read, because ${(error as Error).message}`)
  }
  // Nothing in a token tells which store a source is, and a guess would convert another one when the command is repeated.
  const sources = [...new Set(parts.flatMap(({ source }) => source ?? []))]
  if (sources.length > 0 && !sources.some(source => multiSources.includes(source)))
    throw new Obstacle(
      `reads several sources. Name the one that moves with --multi-source, such as ${formatList(sources, 'or')}`
    )
  return parts.filter(({ source }) => source === undefined || multiSources.includes(source))
}

/** Throws unless a token of a server can be one of this context. In any other, the same number means other events. */
function checkOrigin(
  processor: string,
  globalIndex: number,
  history: History | undefined,
  options: TokenOptions
): void {
  const { destination, context, order, shared, isContextAhead } = options
  const all = history?.switchOvers ?? []
  // A processor that was added after the switch-over reads what the others in its table read.
  const own = all.some(other => other.processor === processor)
    ? all.filter(other => other.processor === processor)
    : all
  const current = own.filter(other => other.destination === 'myelin')
  const last = current.find(other => other.context === context) ?? current[0]
  const isUnused = destination === 'myelin' && !isContextAhead
  if (last === undefined) {
    if (isUnused)
      throw new Obstacle('already has the token of an event server, which no switch-over has given it')
  } else if (last.context !== context)
    throw new Mismatch(
      `was switched over to context ${last.context}, not to ${context}. Choose that one with -c, or leave the processor alone with --except. ${IF_LOST}`
    )
  else if (last.events > shared || order.digest(last.events) !== last.orderDigest)
    throw new Mismatch(
      `was switched over to another copy of context ${context}, whose events or order differ. ${IF_LOST}`
    )
  else if (isUnused && globalIndex >= last.events)
    throw new Obstacle(
      'has read events that were appended after its switch-over, perhaps in another copy. If you have begun to go back, finish that for its database with "myelin export --to URL --switch-over"'
    )
}

/** The token of a dead letter only accompanies its event, and no processor continues from it. So it need not be exact. */
function translate(
  from: Position,
  { order, shared }: TokenOptions,
  isDeadLetter: boolean
): { position: Position; passed: number } {
  if ('gaps' in from) {
    if (from.index > Math.max(0, order.known.max))
      throw new PositionObstacle(`is at index ${from.index}, beyond the last row`)
    const { count, isPrefix } = order.countPassed(from)
    if (!isPrefix && !isDeadLetter) throw new PositionObstacle(MUST_CATCH_UP)
    return { position: { globalIndex: count - 1 }, passed: count }
  }
  const passed = Math.max(0, from.globalIndex + 1)
  if (passed > shared)
    throw new PositionObstacle(
      `is at token ${from.globalIndex}, beyond the last event. If the context was restored, reset the processor before anything appends to it`
    )
  const position =
    isDeadLetter && passed > 0
      ? { index: order.indexesOf({ from: passed - 1, to: passed })[0]!, gaps: [] }
      : order.positionAfter(passed, GAPS_MAX)
  if (position === undefined) throw new PositionObstacle(MUST_CATCH_UP)
  return { position, passed }
}

function nameOf(position: Position): string {
  return 'gaps' in position ? `index ${position.index}` : `token ${position.globalIndex}`
}

/** Returns one line for all segments of a processor that have the same outcome. */
function describe(outcomes: readonly { entry: TokenEntry; text: string }[]): string[] {
  const groups = Map.groupBy(outcomes, ({ entry, text }) =>
    JSON.stringify([entry.table.oid, entry.processor, text])
  )
  return [...groups.values()].map(group => {
    const { entry, text } = group[0]!
    const rows = entry.table.claim
      ? describeSegments(group.map(({ entry }) => Number(entry.key)))
      : counted(group.length, 'dead letter')
    return `${entry.processor}, ${rows}: ${text}`
  })
}

function describeSegments(segments: readonly number[]): string {
  if (segments.length === 1) return `segment ${segments[0]}`
  const isRange = segments.length > 2 && segments.at(-1)! - segments[0]! === segments.length - 1
  return `segments ${isRange ? `${segments[0]} to ${segments.at(-1)}` : segments.join(', ')}`
}
