import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../support/free-ports.js'
import { killOnExit } from '../../support/process-guard.js'
import { repository } from '../../support/repository.js'
import type { BareNodeOptions } from './bare-node.js'
import { ProbeClient } from './probe-client.js'

const NAMES = ['a', 'b', 'c']
const DEADLINE_MS = 60_000
const PROGRAM = join(repository, 'dist', 'test', 'cluster', 'processes', 'bare-node.js')

export interface BareNode {
  readonly name: string
  readonly child: ChildProcess
  readonly probe: ProbeClient
}

/** Returns a wrapper command for a node's process, such as strace. */
type Prefix = (name: string, directory: string) => readonly string[]

/** Three processes that run many Raft groups and no event store. */
export class BareNodes {
  readonly directory = mkdtempSync(join(tmpdir(), 'myelin-bare-'))
  readonly #children: ChildProcess[] = []
  readonly #killAll = () => {
    for (const child of this.#children) if (child.exitCode === null) process.kill(-child.pid!, 'SIGKILL')
  }
  nodes: readonly BareNode[] = []

  private constructor(readonly groups: number) {
    process.on('exit', this.#killAll)
  }

  static async start(groups: number, prefix: Prefix = () => []): Promise<BareNodes> {
    const cluster = new BareNodes(groups)
    try {
      await cluster.#start(prefix)
      return cluster
    } catch (error) {
      await cluster.remove()
      throw error
    }
  }

  get pids(): number[] {
    return this.#children.map(child => child.pid!)
  }

  /** Waits until all groups have a leader, and returns the leaders by group. */
  async leaders(): Promise<Map<number, BareNode>> {
    const endMs = performance.now() + DEADLINE_MS
    for (;;) {
      const found = new Map<number, BareNode>()
      for (const node of this.nodes)
        for (const group of await node.probe.command<number[]>('leads')) found.set(group, node)
      if (found.size === this.groups) return found
      if (performance.now() > endMs) throw new Error(`${found.size} of ${this.groups} groups have a leader`)
      await new Promise(resolve => setTimeout(resolve, 100))
    }
  }

  async remove(): Promise<void> {
    for (const { probe } of this.nodes) probe.close()
    const ended = this.#children
      .filter(child => child.exitCode === null && child.signalCode === null)
      .map(child => new Promise(resolve => child.once('exit', resolve)))
    this.#killAll()
    await Promise.all(ended)
    process.off('exit', this.#killAll)
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 })
  }

  async #start(prefix: Prefix): Promise<void> {
    const ports = await freePorts(NAMES.length)
    const peers = Object.fromEntries(NAMES.map((name, i) => [name, ports[i]!]))
    this.nodes = await Promise.all(
      NAMES.map(name => {
        const { groups, directory } = this
        return this.#launch({ name, directory, peers, groups }, prefix(name, directory))
      })
    )
  }

  async #launch(options: BareNodeOptions, prefix: readonly string[]): Promise<BareNode> {
    const [file, ...args] = [...prefix, process.execPath, PROGRAM, JSON.stringify(options)]
    const child = spawn(file!, args, {
      env: { ...process.env, UV_THREADPOOL_SIZE: '16' },
      stdio: ['ignore', 'pipe', 'inherit'],
      // Create a process group, so that one signal kills both the wrapper command and the node.
      detached: true
    })
    killOnExit(child)
    this.#children.push(child)
    const port = await portOf(child)
    return { name: options.name, child, probe: await ProbeClient.connect(port) }
  }
}

function portOf(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    let output = ''
    const timer = setTimeout(() => reject(new Error(`the probe did not start: ${output}`)), DEADLINE_MS)
    child.stdout!.on('data', (chunk: Buffer) => {
      output += chunk
      const port = /Probe started on port: (\d+)/.exec(output)?.[1]
      if (port === undefined) return
      clearTimeout(timer)
      resolve(Number(port))
    })
    child.once('exit', code => reject(new Error(`the node exited with ${code}: ${output}`)))
  })
}
