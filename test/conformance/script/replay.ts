import { type Directive, directivesOf, isDirective, type Script, SEPARATOR } from './script.js'

export interface ScriptHandler {
  /** Runs a directive and returns its output. Throws if the script is invalid or a Raft invariant is violated. */
  handle(directive: Directive): string
}

export interface Mismatch {
  readonly directive: Directive
  readonly actual: string
}

/** Runs a script and returns the first mismatch, if any. Later directives are skipped, because the state has already diverged. */
export function replay(script: Script, handler: ScriptHandler): Mismatch | undefined {
  for (const directive of directivesOf(script)) {
    const actual = outputOrError(handler, directive)
    if (actual.isFault || actual.output !== directive.expected) return { directive, actual: actual.output }
  }
  return undefined
}

/** Returns the script's text with the actual outputs filled in, preserving comments and spacing. Throws if the script has an error. */
export function rewriteScript({ items }: Script, handler: ScriptHandler): string {
  const lines: string[] = []
  items.forEach((item, i) => {
    if (!isDirective(item)) {
      lines.push(item.text)
      return
    }
    lines.push(...item.source, SEPARATOR, ...framed(outputOrThrow(handler, item)))
    // Without a blank line, the next directive would be parsed as output.
    const next = items[i + 1]
    if (next !== undefined && (isDirective(next) || next.text.trim() !== '')) lines.push('')
  })
  return lines.map(line => `${line}\n`).join('')
}

function outputOrError(handler: ScriptHandler, directive: Directive): { output: string; isFault: boolean } {
  try {
    return { output: complete(handler.handle(directive)), isFault: false }
  } catch (error) {
    return { output: complete(String(error)), isFault: true }
  }
}

function outputOrThrow(handler: ScriptHandler, directive: Directive): string {
  try {
    return complete(handler.handle(directive))
  } catch (cause) {
    throw new Error(`line ${directive.line}: ${directive.command}: ${cause}`, { cause })
  }
}

function complete(output: string): string {
  return output === '' || output.endsWith('\n') ? output : `${output}\n`
}

/** Adds the separators to an output. An output that contains blank lines needs double separators. */
function framed(output: string): readonly string[] {
  const lines = output.split('\n').slice(0, -1)
  if (lines.every(line => line.trim() !== '')) return lines
  return [SEPARATOR, ...lines, SEPARATOR, SEPARATOR]
}
