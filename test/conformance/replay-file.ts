import { readFileSync, writeFileSync } from 'node:fs'
import { createHandler } from './create-handler.js'
import { parseScript } from './script/parse-script.js'
import { type Mismatch, replay, rewriteScript } from './script/replay.js'
import { directivesOf, type Script } from './script/script.js'
import { ScriptError } from './script/script-error.js'

export interface Outcome {
  /** Number of directives in the file, including those that were not replayed. */
  readonly commands: number
  /** A description of the failure, or undefined if the file passed. */
  readonly failure: string | undefined
}

export function replayFile(path: string): Outcome {
  const script = parseOrError(readFileSync(path, 'utf8'))
  if (typeof script === 'string') return { commands: 0, failure: script }
  const mismatch = replay(script, createHandler(script))
  const failure = mismatch === undefined ? undefined : describeMismatch(mismatch)
  return { commands: directivesOf(script).length, failure }
}

/** Overwrites the expected output in a file with the actual output. Used to update our own scenarios, whose diff is then reviewed. */
export function rewriteFile(path: string): void {
  const before = readFileSync(path, 'utf8')
  const script = parseScript(before)
  const after = rewriteScript(script, createHandler(script))
  if (after !== before) writeFileSync(path, after)
}

function parseOrError(text: string): Script | string {
  try {
    return parseScript(text)
  } catch (error) {
    if (error instanceof ScriptError) return error.message
    throw error
  }
}

function describeMismatch({ directive, actual }: Mismatch): string {
  const { line, source, expected } = directive
  return `line ${line}: ${source[0]!.trim()} (- expected, + actual)\n${describeDifference(expected, actual)}`
}

const CONTEXT_LINES = 3

/** Formats both outputs from the first differing line to the last. */
function describeDifference(expected: string, actual: string): string {
  const expectedLines = expected.split('\n').slice(0, -1)
  const got = actual.split('\n').slice(0, -1)
  const shorter = Math.min(expectedLines.length, got.length)
  let same = 0
  while (same < shorter && expectedLines[same] === got[same]) same++
  let sameEnd = 0
  while (sameEnd < shorter - same && expectedLines.at(-1 - sameEnd) === got.at(-1 - sameEnd)) sameEnd++
  const end = expectedLines.length - sameEnd
  return [
    ...expectedLines.slice(Math.max(0, same - CONTEXT_LINES), same).map(line => `    ${line}`),
    ...expectedLines.slice(same, end).map(line => `  - ${line}`),
    ...got.slice(same, got.length - sameEnd).map(line => `  + ${line}`),
    ...expectedLines.slice(end, end + CONTEXT_LINES).map(line => `    ${line}`)
  ].join('\n')
}
