import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { Criteria, State } from '../../../src/client/index.js'

/** Returns a name that no other test uses, so that tests can share a context. */
export function unique(prefix: string): string {
  return `${prefix}-${randomUUID().slice(0, 8)}`
}

export async function collect<T>(items: AsyncIterable<T>, count = Number.POSITIVE_INFINITY): Promise<T[]> {
  const collected: T[] = []
  for await (const item of items) if (collected.push(item) === count) break
  return collected
}

/** Resolves with the error of an operation that must fail. */
export async function failure(operation: Promise<unknown> | (() => unknown)): Promise<unknown> {
  try {
    await (typeof operation === 'function' ? operation() : operation)
  } catch (error) {
    return error
  }
  return assert.fail('the operation succeeded')
}

/** A promise that a test resolves to let something continue. */
export function gate(): { readonly opened: Promise<void>; open(): void } {
  let open = () => {}
  const opened = new Promise<void>(resolve => {
    open = resolve
  })
  return { opened, open }
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i)
}

export function countOf(criteria: Criteria): State<number> {
  return { criteria, initial: 0, evolve: count => count + 1 }
}
