import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runMyelin, until } from './cluster-processes.js'
import { escapeRegExp } from './regexp.js'
import { repository } from './repository.js'

export interface ManualOptions {
  /** The URL that replaces `http://<node>:8024`. */
  readonly urlOf: (node: string) => string
  /** Adapts a command to the test: ports, paths, a token. */
  readonly localise?: (command: string) => string | Promise<string>
}

export interface StepOptions {
  readonly directory?: string
  /** 0 unless given. */
  readonly exitCode?: number
  /** Repeats the command until it prints what the manual shows. For commands that can be repeated. */
  readonly eventually?: boolean
  /** What the operator types. */
  readonly input?: string
  /** Adapts the output to the manual. */
  readonly generalise?: (output: string) => string
}

/**
 * Runs the lines `$ myelin …` of sections of docs/operations.md in their order, and compares standard output with the lines below each, if any.
 * Numbers, the suffix `-dev` of a version and the widths of columns may differ, and `…` stands for any text in a line.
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

  /** The commands that were not run yet. A test ends by asserting that there are none. */
  get left(): string[] {
    return this.#steps.map(({ command }) => command)
  }

  /** The first fenced block of this language. */
  example(language: string): string {
    return (
      this.#text.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? assert.fail(`no ${language} example`)
    )
  }

  /** Takes the next command without running it: for `start`, which does not end. */
  takeNext(): string {
    return this.#steps.shift()?.command ?? assert.fail('the manual has no further command')
  }

  /** Runs the next command, and resolves with its standard output. Rejects if exit code or output are not as expected. */
  async runNext(step: StepOptions = {}): Promise<string> {
    const { directory, exitCode = 0, eventually, input, generalise = text => text } = step
    const { command, printed } = this.#steps.shift() ?? assert.fail('the manual has no further command')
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
        `${command} ended with ${last.exitCode}:\n${last.output}${last.errors}The manual shows:\n${printed}`
      )
    )
    return last.output
  }
}

/** The texts of the sections of docs/operations.md, by their headings. */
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
