import { testBatches } from './key-value-store/batches.js'
import type { StoreUnderTest, SuiteTest } from './key-value-store/fixture.js'
import { testIterators } from './key-value-store/iterators.js'
import { testLifecycle } from './key-value-store/lifecycle.js'
import { testValues } from './key-value-store/values.js'

export type { StoreUnderTest, SuiteTest } from './key-value-store/fixture.js'

/** Runs the conformance suite for `KeyValueStore`. A new engine must pass it before it is trusted with data. */
export function testKeyValueStore(t: SuiteTest, create: () => Promise<StoreUnderTest>): void {
  testValues(t, create)
  testBatches(t, create)
  testIterators(t, create)
  testLifecycle(t, create)
}
