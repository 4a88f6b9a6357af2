import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { killOnExit } from '../../test/support/process-guard.js'
import type { Run } from '../measuring/run.js'
import { type System, succeeds } from './system.js'

const START_DEADLINE_MS = 30_000

/** Another product to compare Myelin with. */
export interface Peer<S extends PeerSystem = PeerSystem> {
  readonly name: string
  /** The names or paths under which to search for its server program. */
  readonly programs: readonly string[]
  /** Commands that install it. */
  readonly installation: string
  start(program: string, nodes: number): Promise<S>
}

export interface PeerSystem extends System {
  /** The processes, starting with the leader. */
  readonly processes: readonly PeerProcess[]
}

/** Returns functions that start the peers that are installed, and prints how to install the others. */
export function installed<S extends PeerSystem>(
  run: Run,
  peers: readonly Peer<S>[],
  nodes = 1
): (() => Promise<S>)[] {
  return peers.flatMap(peer => {
    for (const program of peer.programs) {
      const version = /\d+(\.\d+)+/.exec(spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout ?? '')
      if (version === null) continue
      run.products.add(`${peer.name} ${version[0]}`)
      return [() => peer.start(program, nodes)]
    }
    console.log(
      `${peer.name} is left out, because ${peer.programs[0]} is not on the PATH. Install it with: ${peer.installation}`
    )
    return []
  })
}

/** Returns the members of a `PeerSystem` that only depend on its processes. */
export function systemOf(name: string, processes: readonly PeerProcess[]): Omit<PeerSystem, 'connect'> {
  return {
    name,
    processes,
    get pids() {
      return processes.map(({ pid }) => pid)
    },
    stop: async () => void (await Promise.all(processes.map(one => one.remove())))
  }
}

/** A server process of a peer, with a temporary working directory. */
export class PeerProcess {
  readonly directory = mkdtempSync(join(tmpdir(), 'myelin-bench-peer-'))
  /** The time from the last start until the port accepted a connection. */
  startMs = 0
  #child: ChildProcess | undefined
  #exited: Promise<unknown> = Promise.resolve()

  constructor(
    readonly port: number,
    private readonly command: readonly string[],
    private readonly options: Pick<SpawnOptions, 'uid' | 'gid' | 'killSignal'> = {}
  ) {}

  get pid(): number {
    return this.#child!.pid!
  }

  /** Starts or restarts the process, and waits until its port accepts connections. */
  async start(): Promise<void> {
    const startedMs = performance.now()
    const [program, ...args] = this.command
    const child = spawn(program!, args, {
      ...this.options,
      cwd: this.directory,
      detached: true,
      stdio: ['ignore', 'ignore', 'pipe']
    })
    let errors = ''
    child.stderr.on('data', text => (errors = `${errors}${text}`.slice(-10_000)))
    killOnExit(child)
    this.#child = child
    this.#exited = once(child, 'exit')
    while (!(await isOpen(this.port))) {
      if (child.exitCode !== null || performance.now() > startedMs + START_DEADLINE_MS) {
        await this.remove()
        throw new Error(`${this.command.join(' ')} did not open its port:\n${errors}`)
      }
      await delay(5)
    }
    this.startMs = performance.now() - startedMs
  }

  async kill(): Promise<void> {
    this.#child?.kill(this.options.killSignal ?? 'SIGKILL')
    await this.#exited
  }

  async remove(): Promise<void> {
    await this.kill()
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 })
  }
}

function isOpen(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  return succeeds(once(socket, 'connect')).finally(() => socket.destroy())
}
