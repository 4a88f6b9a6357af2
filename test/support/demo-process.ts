import { ServerProcess } from './server-process.js'

/** A running `myelin demo`, on free ports. */
export class DemoProcess {
  private constructor(private readonly server: ServerProcess) {}

  /** Resolves once the demo has printed its URL. */
  static async start(
    executable: string,
    { cwd, env = {} }: { cwd: string; env?: Record<string, string> }
  ): Promise<DemoProcess> {
    const program = [executable, 'demo', '--http-port=0', '--grpc-port=0']
    const server = ServerProcess.launch({ program, directory: cwd, env })
    await server.waitFor(/Ctrl-C/, 60_000)
    return new DemoProcess(server)
  }

  get output(): string {
    return this.server.output
  }

  get url(): string {
    return /Dashboard +(\S+)/.exec(this.output)![1]!
  }

  get directory(): string {
    return /Node directory +(.+)/.exec(this.output)![1]!
  }

  /** Signals the demo, as its terminal would, and resolves with its exit code. */
  stop(signal: NodeJS.Signals): Promise<number | null> {
    return this.server.stop(signal)
  }
}
