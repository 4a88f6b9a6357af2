import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { Event } from '../../../src/wire/generated/event.js'
import { encodeMessage } from '../../../src/wire/index.js'
import { heal } from './faults.js'
import { ProbeError } from './probe-client.js'
import { encodeEvents, ProbeCall } from './probe-protocol.js'
import type { RaftProcess } from './raft-process.js'
import { RaftProcesses } from './raft-processes.js'

const CLIENTS = 16
const ROUND_DEADLINE_MS = 20_000
/** Error codes for "not the leader" and "no leader". The append was definitely not stored, so it is retried on another node. */
const ELSEWHERE = new Set(['AXONIQ-1100', 'AXONIQ-2100'])

export interface HandOverResult {
  /** For each round, the time from the old leader's last acknowledgement to the new leader's first. */
  readonly gapsMs: readonly number[]
  /** Number of appends that were permanently rejected, or whose outcome is unknown. */
  readonly failed: number
  readonly failures: readonly string[]
  readonly redirected: number
}

/**
 * Measures a graceful leader shutdown under load: sends SIGTERM to the leader while the clients fail over to its successor. The load lasts
 * for `loadMs` before and after.
 */
export async function handOver(rounds: number, payloadBytes: number, loadMs = 1500): Promise<HandOverResult> {
  const processes = await RaftProcesses.start()
  const results: Round[] = []
  try {
    for (let i = 0; i < rounds; i++) {
      await heal({ processes })
      await processes.serving()
      const round = new Round(processes, payloadBytes)
      results.push(round)
      await round.run(loadMs)
    }
  } finally {
    await processes.remove()
  }
  return {
    gapsMs: results.map(({ gapMs }) => gapMs),
    failed: results.reduce((sum, { failures }) => sum + failures.length, 0),
    failures: results.flatMap(({ failures }) => failures).slice(0, 5),
    redirected: results.reduce((sum, { redirected }) => sum + redirected, 0)
  }
}

class Round {
  readonly failures: string[] = []
  redirected = 0
  #lastOfOldMs = 0
  #firstOfNewMs = 0
  #isOver = false

  constructor(
    private readonly processes: RaftProcesses,
    private readonly payloadBytes: number
  ) {}

  get gapMs(): number {
    return this.#firstOfNewMs - this.#lastOfOldMs
  }

  async run(loadMs: number): Promise<void> {
    const leader = await this.processes.leader()
    const clients = Array.from({ length: CLIENTS }, () => this.#client(leader))
    await pause(loadMs)
    await leader.server.stop()
    const endMs = performance.now() + ROUND_DEADLINE_MS
    while (this.#firstOfNewMs === 0) {
      if (performance.now() > endMs) throw new Error(`no new leader was elected\n${this.processes.outputs()}`)
      await pause(5)
    }
    await pause(loadMs)
    this.#isOver = true
    await Promise.all(clients)
  }

  async #client(old: RaftProcess): Promise<void> {
    let node = old
    while (!this.#isOver) {
      const body = newTransaction(this.payloadBytes)
      node = (await this.#append(node, body)) ?? (await this.#elsewhere(node, body))
      if (node === old) this.#lastOfOldMs = performance.now()
      else if (this.#firstOfNewMs === 0) this.#firstOfNewMs = performance.now()
    }
  }

  /** Sends an append. Returns the node if it acknowledged the append, or undefined otherwise. */
  async #append(node: RaftProcess, body: Buffer): Promise<RaftProcess | undefined> {
    const error = await new Promise<Error | undefined>(resolve =>
      node.probe.call(ProbeCall.append, body, resolve)
    )
    if (error === undefined) return node
    if (error instanceof ProbeError && ELSEWHERE.has(error.fault.code ?? '')) {
      this.redirected++
      return undefined
    }
    this.failures.push(error.message)
    return undefined
  }

  async #elsewhere(refused: RaftProcess, body: Buffer): Promise<RaftProcess> {
    for (;;) {
      for (const node of this.processes.nodes) {
        if (node === refused || !node.isResponsive || node.probe.isLost) continue
        const accepted = await this.#append(node, body)
        if (accepted !== undefined) return accepted
      }
      await pause(1)
    }
  }
}

function newTransaction(payloadBytes: number): Buffer {
  const event = encodeMessage(Event, {
    messageIdentifier: '',
    aggregateIdentifier: randomUUID(),
    aggregateSequenceNumber: 0,
    aggregateType: 'Order',
    timestamp: 1_700_000_000_000,
    payload: { type: 'Added', revision: '', data: Buffer.alloc(payloadBytes) },
    metaData: {},
    snapshot: false
  })
  return encodeEvents([event])
}
