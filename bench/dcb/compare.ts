import { median } from '../raft/stats.js'

export type Operation = (worker: number) => Promise<void>
/** Measures one side of a comparison for one round, and resolves with the result in microseconds. */
export type Side = () => Promise<number>

/** Measures both sides alternately after one warm-up round, and prints their medians and the median ratio. */
export async function compare(name: string, sides: readonly Side[], rounds: number): Promise<void> {
  const micros: [number[], number[]] = [[], []]
  for (let round = 0; round <= rounds; round++) {
    for (const side of round % 2 === 0 ? [0, 1] : [1, 0]) micros[side]!.push(await sides[side]!())
  }
  const [first, second] = [micros[0].slice(1), micros[1].slice(1)]
  const ratio = median(first.map((value, round) => value / second[round]!))
  console.log(
    `${name}: ${median(first).toFixed(0)} / ${median(second).toFixed(0)} us, ratio ${ratio.toFixed(3)}`
  )
}

/** Runs an operation `count` times, and returns how far the `readMicros` clock advanced per operation. */
export async function microsEach(
  readMicros: () => number,
  operation: Operation,
  { count, inFlight = 1 }: { count: number; inFlight?: number }
): Promise<number> {
  const before = readMicros()
  let left = count
  const work = async (worker: number) => {
    while (left-- > 0) await operation(worker)
  }
  await Promise.all(Array.from({ length: inFlight }, (_, worker) => work(worker)))
  return (readMicros() - before) / count
}

export function wallMicros(): number {
  return performance.now() * 1000
}
