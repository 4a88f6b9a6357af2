import type { AppendIdentity } from '../../src/eventstore/features/receipts/receipt-feature.js'
import { aggregateFeature, type ContextStore, receiptFeature } from '../../src/eventstore/index.js'

export const CALLER = 'caller'

/** Appends classic events under a key or a mark. */
export function appendWith(store: ContextStore, identity: Partial<AppendIdentity>, ...events: Buffer[]) {
  return store
    .feature(receiptFeature)
    .append({ caller: CALLER, key: '', expiresAtMs: 0, fingerprint: 0, ...identity }, propose =>
      store.feature(aggregateFeature).append(events, undefined, undefined, undefined, propose)
    )
}
