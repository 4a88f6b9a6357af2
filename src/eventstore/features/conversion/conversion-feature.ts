import type { TransactionRecord } from '../../../storage/index.js'
import { hasClassicEvents } from '../../core/append/transaction-scan.js'
import { defineFeature, type FeatureState } from '../../core/feature.js'

/** Records where the classic events of a context end, and its DCB events begin (ADR 21). It has no log entries of its own. */
class ConversionState implements FeatureState<number | undefined> {
  constructor(
    /** Token of the first event stored in DCB form, or undefined if there is none yet. No classic aggregate event comes after it. */
    public classicEnd: number | undefined
  ) {}

  prepare(): undefined {}

  apply(): void {}

  eventsStored(record: TransactionRecord): void {
    this.classicEnd ??= firstDcbToken(record)
  }

  save(): number | undefined {
    return this.classicEnd
  }
}

/** The boundary on which the aggregate and DCB features agree. Its checkpoint value is `ConversionState.classicEnd`. */
export const conversionFeature = defineFeature({
  // Checkpoints have always stored the boundary under this name.
  name: 'aggregates',
  entryKinds: {},
  open: (_context, classicEnd: number | undefined) => new ConversionState(classicEnd),
  cut: ({ nextToken }, classicEnd) => ((classicEnd ?? nextToken) < nextToken ? classicEnd : undefined),
  serve: () => ({}),
  async recover(_lost, saved) {
    if (saved !== undefined) return undefined
    let classicEnd: number | undefined
    return {
      claim(record) {
        classicEnd ??= firstDcbToken(record)
        return undefined
      },
      finish: async () => classicEnd
    }
  }
})

/** Returns the transaction's first token if its events are stored in DCB form, or undefined if they are classic. */
function firstDcbToken({ events, firstToken }: TransactionRecord): number | undefined {
  return hasClassicEvents(events) ? undefined : firstToken
}
