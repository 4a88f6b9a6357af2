import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { escapeRegExp } from './regexp.js'
import { repository } from './repository.js'
import { inheritedEnvironment } from './server-process.js'
import { shippedServer } from './shipped-server.js'
import { until } from './until.js'

export interface WalkthroughOptions {
  /** The reader's working directory. */
  readonly directory: string
  /** Adapts commands and files to the test, for example their ports. */
  readonly localise: (text: string) => string
  readonly env?: Readonly<Record<string, string>>
  /** Matches the commands to retry until they print what the page shows. They must be idempotent. */
  readonly retry?: RegExp
  /** How long a command may run, by default a minute. A build may have to download its dependencies. */
  readonly deadlineMs?: number
  /** Runs before a command if files have been written since the previous one. */
  readonly afterEdits?: () => Promise<void>
}

type Step =
  | { readonly file: string; readonly text: string; readonly isDiff: boolean }
  | { readonly command: string; readonly printed?: string }

const BLOCK = /(?:(?:Save this as|Change) `(\S+)`:\n\n)?^( *)```(\w+)\n(.*?)^\2```$/gms
/** A `$ command` line, which continues while a single quote is open, and the output that follows it. */
const PROMPT = /^\$ ((?:'[^']*'|[^'\n])*)\n((?:(?!\$ ).*\n)*)/gm

/**
 * Follows a page of the manual in a shell, as a reader would. It writes each block that is introduced by "Save this as", applies each
 * `diff` block after "Change", runs each `sh` block, and compares the output of each command in a `console` block. Column widths may differ,
 * and `…` matches any text within a line.
 */
export class Walkthrough {
  readonly #steps: Step[]
  #hasEdits = false

  /** @param page A path relative to `docs`. */
  constructor(
    page: string,
    private readonly options: WalkthroughOptions
  ) {
    const markdown = readFileSync(join(repository, 'docs', page), 'utf8')
    this.#steps = [...markdown.matchAll(BLOCK)].flatMap(([, file, indent, language, block]): Step[] => {
      const text = block!.replace(new RegExp(`^${indent}`, 'gm'), '')
      if (file !== undefined) return [{ file, text, isDiff: language === 'diff' }]
      if (language === 'sh') return [{ command: text }]
      if (language !== 'console') return []
      return [...text.matchAll(PROMPT)].map(([, command, printed]) => ({
        command: command!,
        printed: printed!
      }))
    })
  }

  /** Like `runBefore`, but also skips that command. Use it for commands that start a server, which the test starts itself. */
  async runUntil(text: string): Promise<void> {
    await this.runBefore(text)
    this.#steps.shift()
  }

  /** Like `runBefore`, but also runs that command. */
  async runThrough(text: string): Promise<void> {
    await this.runBefore(text)
    await this.#run(this.#steps.shift()!)
  }

  /** Runs the steps before the next command that contains `text`. */
  async runBefore(text: string): Promise<void> {
    const index = this.#steps.findIndex(step => 'command' in step && step.command.includes(text))
    assert(index >= 0, `no remaining command contains ${text}`)
    for (const step of this.#steps.splice(0, index)) await this.#run(step)
  }

  /** Runs all remaining steps. Rejects if there are none, if a command fails, or if its output differs from the page. */
  async finish(): Promise<void> {
    assert(this.#steps.length > 0, 'no steps remain')
    for (const step of this.#steps.splice(0)) await this.#run(step)
  }

  async #run(step: Step): Promise<void> {
    const { directory, localise, retry } = this.options
    if ('file' in step) {
      const [path, text] = [join(directory, step.file), localise(step.text)]
      this.#hasEdits = true
      return writeFileSync(path, step.isDiff ? patched(readFileSync(path, 'utf8'), text) : text)
    }
    if (this.#hasEdits) await this.options.afterEdits?.()
    this.#hasEdits = false
    const { command, printed } = step
    // curl exits with 0 even if the request is rejected, so in an `sh` block it must print nothing.
    const expected = printed ?? (command.startsWith('curl ') ? '' : undefined)
    const pattern = new RegExp(`^${escapeRegExp(normalised(expected ?? '')).replaceAll('…', '.*')}$`)
    let last = { isOk: false, stdout: '', stderr: '' }
    const isAsShown = async () => {
      last = await this.#shell(localise(command))
      return last.isOk && (expected === undefined || pattern.test(normalised(last.stdout)))
    }
    await until(command, isAsShown, retry?.test(command) ? undefined : 0).catch(() =>
      assert.fail(`${command}\nprinted:\n${last.stdout}${last.stderr}\nThe page shows:\n${printed ?? ''}`)
    )
  }

  #shell(command: string): Promise<{ isOk: boolean; stdout: string; stderr: string }> {
    const { directory, localise, env, deadlineMs = 60_000 } = this.options
    const script = `myelin() { "${process.execPath}" "${shippedServer()}" "$@"; }\nnpx() { "$@"; }\n${command}`
    const options = {
      cwd: directory,
      env: { ...inheritedEnvironment, MYELIN_SERVER: localise('http://localhost:8024'), ...env },
      timeout: deadlineMs
    }
    return new Promise(resolve =>
      execFile('bash', ['-ec', script], options, (error, stdout, stderr) =>
        resolve({ isOk: !error, stdout, stderr })
      )
    )
  }
}

/** Applies a diff without line numbers. Its hunks are separated by `@@`, and each must match in exactly one place. */
function patched(original: string, diff: string): string {
  return diff.split('@@\n').reduce((text, hunk) => {
    const parts = text.split(hunk.replace(/^\+.*\n|^./gm, ''))
    assert.equal(parts.length, 2, `this does not match in exactly one place:\n${hunk}`)
    return parts.join(hunk.replace(/^-.*\n|^./gm, ''))
  }, original)
}

function normalised(text: string): string {
  return text.replace(/ +/g, ' ').replace(/^ | $/gm, '').trim()
}
