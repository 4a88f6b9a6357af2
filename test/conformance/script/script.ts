import type { Arguments } from './arguments.js'

export interface Directive {
  readonly command: string
  readonly args: Arguments
  readonly input: string
  /** The expected output, with a newline after each line. Empty if the directive has no separator. */
  readonly expected: string
  /** The directive's line number, starting at 1. */
  readonly line: number
  /** The original lines of the directive and its input. */
  readonly source: readonly string[]
}

/** A line between directives: a comment, a blank line, or the start or end of a subtest. */
export interface VerbatimLine {
  readonly text: string
}

/** A parsed test file: directives with their expected outputs, and the lines between them. */
export interface Script {
  readonly items: readonly (Directive | VerbatimLine)[]
}

export const SEPARATOR = '----'

export function isDirective(item: Directive | VerbatimLine): item is Directive {
  return 'command' in item
}

export function directivesOf({ items }: Script): readonly Directive[] {
  return items.filter(isDirective)
}
