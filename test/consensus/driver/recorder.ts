import type { CommittedEntry, StateMachine } from '../../../src/consensus/index.js'

/** A state machine that records its calls. */
export class Recorder implements StateMachine {
  readonly applied: string[] = []
  readonly indexes: number[] = []
  readonly usedRules: number[] = []
  rounds = 0
  failsAt = ''
  slow: Promise<void> | undefined
  slowRound: Promise<void> | undefined
  featureVersionMax = 1
  cannotWrite = false
  stateDigest: () => number = () => 0

  useFeatureVersion(version: number): void {
    this.usedRules.push(version)
  }

  prepare(): Promise<void> | undefined {
    return this.slow
  }

  apply(entry: CommittedEntry): string {
    const text = entry.data.toString()
    if (text === this.failsAt) throw new Error(`${text} cannot be applied`)
    this.applied.push(text)
    this.indexes.push(entry.index)
    return `result of ${text}`
  }

  endBatch(): Promise<void> | undefined {
    this.rounds++
    return this.slowRound
  }
}
