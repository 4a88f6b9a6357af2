import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runAtTerminal, runMyelin } from './command-line.js'
import { escapeRegExp } from './regexp.js'
import { repository } from './repository.js'
import { until } from './until.js'

export interface ManualOptions {
  /** Returns the URL that replaces `http://<node>:8024`. */
  readonly urlOf: (node: string) => string
  /** Adapts a command to the test, for example its ports, paths or token. */
  readonly localise?: (command: string) => string | Promise<string>
}

export interface StepOptions {
  readonly directory?: string
  /** The expected exit code. Defaults to 0. */
  readonly exitCode?: number
  /** Whether to retry the command until it prints what the manual shows. Use it only for idempotent commands. */
  readonly eventually?: boolean
  /** The name to type when the command asks for confirmation. The command then runs at a terminal. */
  readonly typed?: string
  /** Normalizes the output before it is compared with the manual. */
  readonly generalise?: (output: string) => string
}

/**
 * Runs the `$ myelin …` lines in the `console` blocks of how-to guides, in order, and compares standard output with the lines that follow
 * each one, if any. Numbers, the `-dev` suffix of a version and column widths may differ, and `…` matches any text within a line.
 */
export class Manual {
  readonly #text: string
  readonly #steps: { readonly command: string; readonly printed: string }[]

  /** @param guides File names in `docs/how-to`. Append `#Heading` to select a single second-level section. */
  constructor(
    guides: readonly string[],
    private readonly options: ManualOptions
  ) {
    this.#text = guides.map(readGuide).join('')
    this.#steps = codeBlocks(this.#text, 'console')
      .flatMap(block => [...block.matchAll(/^\$ myelin (.*)\n((?:[^$].*\n)*)/gm)])
      .map(([, command, printed]) => ({ command: command!, printed: printed! }))
  }

  /** The commands that have not run yet. A test should finish by asserting that there are none. */
  get remaining(): string[] {
    return this.#steps.map(({ command }) => command)
  }

  /** Returns the first fenced code block in this language. */
  example(language: string): string {
    return codeBlocks(this.#text, language)[0] ?? assert.fail(`no ${language} example`)
  }

  /** Returns the next command without running it. Use it for `start`, which does not exit. */
  takeNext(): string {
    return this.#steps.shift()?.command ?? assert.fail('the manual has no more commands')
  }

  /** Runs the next command and resolves with its standard output. Rejects if the exit code or the output is not as expected. */
  async runNext(step: StepOptions = {}): Promise<string> {
    const { directory, exitCode = 0, eventually, typed, generalise = text => text } = step
    const { command, printed } = this.#steps.shift() ?? assert.fail('the manual has no more commands')
    const { urlOf, localise = text => text } = this.options
    const local = (await localise(command)).replace(/http:\/\/(\S+):8024/, (_, node) => urlOf(node))
    let last = { exitCode: -1, output: '', errors: '' }
    const isAsShown = async () => {
      last = await (typed === undefined ? runMyelin(local.split(' '), directory) : runConfirmed(local, typed))
      const isSame = printed === '' || patternOf(printed).test(normalised(generalise(last.output)))
      return last.exitCode === exitCode && isSame
    }
    await until(command, isAsShown, eventually ? undefined : 0).catch(() =>
      assert.fail(
        `${command} exited with ${last.exitCode}:\n${last.output}${last.errors}The manual shows:\n${printed}`
      )
    )
    return last.output
  }
}

/** The manual does not show the warning and the prompt. */
async function runConfirmed(command: string, typed: string) {
  const { exitCode, output } = await runAtTerminal(command.split(' '), () => typed)
  return { exitCode, output: output.replace(/.*\nType .* to confirm: .*\n/, ''), errors: '' }
}

function readGuide(reference: string): string {
  const [file, heading] = reference.split('#')
  const text = readFileSync(join(repository, 'docs', 'how-to', file!), 'utf8')
  if (heading === undefined) return text
  const section = text.split(/^## /m).find(section => section.startsWith(`${heading}\n`))
  return section ?? assert.fail(`no section ${reference}`)
}

/** Returns the fenced blocks of a language, without the indentation that they have inside a list item. */
function codeBlocks(markdown: string, language: string): string[] {
  return [...markdown.matchAll(/^( *)```(\w+)\n(.*?)^\1```$/gms)]
    .filter(match => match[2] === language)
    .map(([, indent, , block]) => block!.replace(new RegExp(`^${indent}`, 'gm'), ''))
}

function patternOf(printed: string): RegExp {
  const literal = escapeRegExp(normalised(printed))
  return new RegExp(`^${literal.replaceAll('…', '.*')}$`)
}

function normalised(text: string): string {
  return text
    .replace(/(?<=\d)-dev\b/g, '')
    .replace(/\d+/g, '0')
    .replace(/ +/g, ' ')
    .replace(/^ | $/gm, '')
    .trim()
}
