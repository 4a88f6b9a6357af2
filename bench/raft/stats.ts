import type { LoopResult } from './closed-loop.js'

/** Returns the median of each statistic, or undefined if there are no results. */
export function medianOf(results: readonly LoopResult[]): LoopResult | undefined {
  if (results.length === 0) return undefined
  const middle = (field: Exclude<keyof LoopResult, 'microsByProcess'>) =>
    median(results.map(result => result[field]))
  return {
    perSecond: middle('perSecond'),
    p50Ms: middle('p50Ms'),
    p99Ms: middle('p99Ms'),
    serverMicros: middle('serverMicros'),
    clientMicros: middle('clientMicros')
  }
}

export function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[Math.floor(values.length / 2)] ?? 0
}

/** Formats a result, for example as `13,327/s, p50 14.4 ms, p99 84.7 ms, 38 us CPU`. */
export function loopText({ perSecond, p50Ms, p99Ms, serverMicros }: LoopResult): string {
  const cpu = serverMicros === 0 ? '' : `, ${serverMicros.toFixed(0)} us CPU`
  return `${count(perSecond)}/s, p50 ${p50Ms.toFixed(2)} ms, p99 ${p99Ms.toFixed(2)} ms${cpu}`
}

export function count(value: number): string {
  return Math.round(value).toLocaleString('en')
}

/** Formats a performance target and whether it was met. */
export function targetText(isMet: boolean, target: string): string {
  return `${isMet ? 'PASS' : 'FAIL'}: ${target}`
}
