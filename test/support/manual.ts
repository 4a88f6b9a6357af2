import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runMyelin, until } from './cluster-processes.js'
import { escapeRegExp } from './regexp.js'
import { repository } from './repository.js'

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
  /** The text to send to the command's standard input. */
  readonly input?: string
  /** Normalizes the output before it is compared with the manual. */
  readonly generalise?: (output: string) => string
}

/**
 * Runs the `$ myelin …` lines in sections of docs/operations.md in order, and compares standard output with the lines below each command,
 * if any. Numbers, a version's `-dev` suffix and column widths may differ, and `…` matches any text within a line.
 */
export class Manual {
  readonly #text: string
  readonly #steps: { readonly command: string; readonly printed: string }[]

  constructor(
    headings: readonly string[],
    private readonly options: ManualOptions
  ) {
    const sections = manualSections()
    this.#text = headings
      .map(heading => sections.get(heading) ?? assert.fail(`no section ${heading}`))
      .join('')
    const found = this.#text.matchAll(/^ {4}\$ myelin (.*)\n((?: {4}[^$].*\n)*)/gm)
    this.#steps = [...found].map(([, command, printed]) => ({ command: command!, printed: printed! }))
  }

  /** The commands that have not run yet. A test should finish by asserting that there are none. */
  get remaining(): string[] {
    return this.#steps.map(({ command }) => command)
  }

  /** Returns the first fenced code block in this language. */
  example(language: string): string {
    return (
      this.#text.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? assert.fail(`no ${language} example`)
    )
  }

  /** Returns the next command without running it. Use it for `start`, which does not exit. */
  takeNext(): string {
    return this.#steps.shift()?.command ?? assert.fail('the manual has no more commands')
  }

  /** Runs the next command and resolves with its standard output. Rejects if the exit code or the output is not as expected. */
  async runNext(step: StepOptions = {}): Promise<string> {
    const { directory, exitCode = 0, eventually, input, generalise = text => text } = step
    const { command, printed } = this.#steps.shift() ?? assert.fail('the manual has no more commands')
    const { urlOf, localise = text => text } = this.options
    const local = (await localise(command)).replace(/http:\/\/(\S+):8024/, (_, node) => urlOf(node))
    let last = { exitCode: -1, output: '', errors: '' }
    const isAsShown = async () => {
      last = await runMyelin(local.split(' '), directory, input)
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

/** Returns the text of each section of docs/operations.md, keyed by heading. */
function manualSections(): Map<string, string> {
  const sections = readFileSync(join(repository, 'docs', 'operations.md'), 'utf8').split(/^## /m)
  return new Map(sections.map(text => [text.slice(0, text.indexOf('\n')), text]))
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
