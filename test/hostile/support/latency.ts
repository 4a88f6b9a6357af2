import { pause } from './server-monitor.js'
import type { WellBehavedClient } from './well-behaved-client.js'

export interface Latency {
  readonly count: number
  readonly medianMs: number
  readonly maxMs: number
}

export interface Latencies {
  readonly append: Latency
  readonly command: Latency
}

/** Measures append and command latency for `durationMs`. */
export async function measureLatencies(client: WellBehavedClient, durationMs: number): Promise<Latencies> {
  const appends: number[] = []
  const commands: number[] = []
  const endMs = Date.now() + durationMs
  while (Date.now() < endMs) {
    appends.push(await client.append())
    commands.push(await client.command())
    await pause(5)
  }
  return { append: summarise(appends), command: summarise(commands) }
}

export function describeLatencies({ append, command }: Latencies): string {
  return `append ${describe(append)}, command ${describe(command)}`
}

function describe({ medianMs, maxMs }: Latency): string {
  return `${medianMs.toFixed(1)} ms (max ${maxMs.toFixed(1)})`
}

function summarise(values: readonly number[]): Latency {
  const sorted = [...values].sort((a, b) => a - b)
  return {
    count: sorted.length,
    medianMs: sorted[sorted.length >> 1] ?? Number.POSITIVE_INFINITY,
    maxMs: sorted.at(-1) ?? Number.POSITIVE_INFINITY
  }
}
