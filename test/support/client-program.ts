import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import type { ProgramResult } from './client-checks.js'

/** A client program that keeps running while a test stops and kills servers. It responds to lines on its standard input. */
export class ClientProgram {
  #output = ''
  readonly #child: ChildProcessWithoutNullStreams
  readonly #ended: Promise<number | null>

  constructor([file, ...args]: readonly string[], cwd?: string) {
    this.#child = spawn(file!, args, { cwd })
    this.#ended = new Promise(resolve => this.#child.once('close', resolve))
    this.#child.stdin.on('error', () => {})
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream.on('data', chunk => (this.#output += chunk))
  }

  get output(): string {
    return this.#output
  }

  /** Waits until the program has printed `line` this many times in total. */
  async printed(line: string, times: number, deadlineMs: number): Promise<void> {
    const endMs = performance.now() + deadlineMs
    while (this.#output.split('\n').filter(printed => printed === line).length < times) {
      if (this.#child.exitCode !== null || performance.now() > endMs)
        throw new Error(`the client did not print "${line}" ${times} times:\n${this.#output.slice(-5000)}`)
      await new Promise(resolve => setTimeout(resolve, 50))
    }
  }

  send(line: string): void {
    this.#child.stdin.write(`${line}\n`)
  }

  /** Closes the program's standard input and waits for it to exit. Kills it after the deadline. */
  async end(deadlineMs: number): Promise<ProgramResult> {
    this.#child.stdin.end()
    const timer = setTimeout(() => this.kill(), deadlineMs)
    const code = await this.#ended
    clearTimeout(timer)
    return { code, output: this.#output }
  }

  kill(signal: NodeJS.Signals = 'SIGKILL'): void {
    this.#child.kill(signal)
  }
}
