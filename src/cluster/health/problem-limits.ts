import { groupBy, PROBLEM_KINDS, type Problem } from '../../kernel/index.js'
import type { ProblemReport } from '../rpc/protocol.js'

/** A node reports at most this many problems per component, kind and context, and only counts the others. */
export const PROBLEMS_PER_KIND_MAX = 5
/** The number of problems in a node's report that have their texts. Each takes up to about 2,000 characters. */
export const DESCRIBED_PROBLEMS_MAX = 100

const NAME_LENGTH_MAX = 100
const TITLE_LENGTH_MAX = 250
const TEXT_LENGTH_MAX = 600
const COMMAND_LENGTH_MAX = 600
/** Control characters, line separators, bidirectional overrides and lone surrogates, with which a client could forge output. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]+/gu

type ComponentProblem = Problem & { readonly component: string }

/**
 * Bounds the number and the size of a node's problems. The node's own problems come first, and then the contexts round-robin, so that no
 * context can push out another. Beyond `DESCRIBED_PROBLEMS_MAX`, each component, kind and context keeps one entry without texts.
 */
export function limitProblems(problems: readonly ComponentProblem[]): ProblemReport[] {
  const bySeverity = [...problems].sort(
    (a, b) => Number(b.severity === 'broken') - Number(a.severity === 'broken')
  )
  const groups = groupBy(bySeverity, ({ component, kind, context, symptomOf }) =>
    JSON.stringify([component, kind, context, symptomOf])
  )
  const ranked = [...groups.values()].flatMap(group =>
    group.slice(0, PROBLEMS_PER_KIND_MAX).map((problem, rank) => ({ problem, rank, group }))
  )
  ranked.sort((a, b) => a.rank - b.rank)
  const interleaved = [...groupBy(ranked, ({ problem }) => problem.context)]
    .flatMap(([context, own]) =>
      own.map((entry, round) => ({ ...entry, round: context === undefined ? -1 : round }))
    )
    .sort((a, b) => a.round - b.round)
  const retained = interleaved.filter(({ rank }, i) => i < DESCRIBED_PROBLEMS_MAX || rank === 0)
  const retainedByGroup = groupBy(retained, ({ group }) => group)
  return retained.map(({ problem, rank, group }, i) => {
    const omitted = rank === 0 ? group.length - retainedByGroup.get(group)!.length : 0
    return {
      ...identify(problem),
      ...(omitted > 0 && { omitted }),
      ...(i < DESCRIBED_PROBLEMS_MAX && { text: describe(problem) })
    }
  })
}

function identify({
  component,
  kind,
  severity,
  context,
  isClusterWide,
  symptomOf
}: ComponentProblem): ProblemReport {
  return {
    component: printable(component, NAME_LENGTH_MAX),
    // The kind is a metric label and an anchor in the manual, so plugins cannot invent their own.
    kind: kind !== undefined && Object.hasOwn(PROBLEM_KINDS, kind) ? kind : 'componentUnhealthy',
    severity: severity === 'broken' ? 'broken' : 'degraded',
    ...(context !== undefined && { context: printable(context, TITLE_LENGTH_MAX) }),
    ...(isClusterWide && { isClusterWide }),
    ...(symptomOf && { symptomOf })
  }
}

function describe({
  title,
  meaning,
  remedy,
  command,
  commandNode
}: Problem): NonNullable<ProblemReport['text']> {
  // A command with an altered argument would act on something else, so it is either printed exactly or left out.
  const line = Array.isArray(command) ? command.join(' ') : undefined
  const isPrintable = line !== undefined && printable(line, COMMAND_LENGTH_MAX) === line
  return {
    title: printable(title, TITLE_LENGTH_MAX),
    meaning: printable(meaning, TEXT_LENGTH_MAX),
    remedy: printable(remedy, TEXT_LENGTH_MAX),
    ...(isPrintable && { command: command!.map(String), ...(commandNode && { commandNode }) })
  }
}

/** Returns `text` on one line, without unprintable characters, and truncated to `lengthMax` characters. */
export function printable(text: string, lengthMax: number): string {
  const whole = String(text)
  const shown = whole.length > lengthMax ? `${whole.slice(0, lengthMax - 1)}…` : whole
  return shown.replace(UNPRINTABLE, ' ')
}
