import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { until } from './cluster-processes.js'
import { killOnExit } from './process-guard.js'
import { inheritedEnvironment } from './server-process.js'

/** A running `myelin demo`, on free ports. */
export class DemoProcess {
  output = ''
  readonly #exited: Promise<unknown[]>

  private constructor(private readonly child: ChildProcess) {
    this.#exited = once(child, 'close')
    for (const stream of [child.stdout!, child.stderr!]) stream.on('data', chunk => (this.output += chunk))
  }

  /** Resolves once the demo has printed its URL. */
  static async start(
    executable: string,
    { cwd, env }: { cwd: string; env?: Record<string, string> }
  ): Promise<DemoProcess> {
    const child = spawn(process.execPath, [executable, 'demo', '--http-port=0', '--grpc-port=0'], {
      cwd,
      env: { ...inheritedEnvironment, ...env },
      detached: true
    })
    killOnExit(child)
    const demo = new DemoProcess(child)
    await until('the demo has started', async () => child.exitCode !== null || demo.output.includes('Ctrl-C'))
    if (child.exitCode !== null) throw new Error(`the demo exited with ${child.exitCode}:\n${demo.output}`)
    return demo
  }

  get url(): string {
    return /Dashboard +(\S+)/.exec(this.output)![1]!
  }

  get directory(): string {
    return /Node directory +(.+)/.exec(this.output)![1]!
  }

  /** Signals the demo, and resolves with its exit code. */
  async stop(signal: NodeJS.Signals): Promise<unknown> {
    this.child.kill(signal)
    return (await this.#exited)[0]
  }
}
