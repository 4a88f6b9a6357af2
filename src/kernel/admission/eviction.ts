import type { Account, Evictable } from './account.js'

/** Yields the accounts that are above their ceiling, children first. Each is checked only after the previous one has been dealt with. */
export function* accountsAboveCeiling(account: Account): Generator<Account> {
  for (const child of account.children.values()) yield* accountsAboveCeiling(child)
  if (account.used > account.ceiling) yield account
}

/**
 * Yields the evictable amounts below an account in the order in which to evict them: the heaviest context first, within it the heaviest
 * caller, then the heaviest client, and then its largest amount. Only what can be evicted counts as weight.
 */
export function* evictionOrder(account: Account): Generator<Evictable> {
  yield* [...account.evictables].sort((a, b) => b.amount - a.amount)
  const children = [...account.children.values()].map(child => ({ child, weight: evictableAmount(child) }))
  for (const { child } of children.sort((a, b) => b.weight - a.weight)) yield* evictionOrder(child)
}

function evictableAmount({ evictables, children }: Account): number {
  let total = 0
  for (const { amount } of evictables) total += amount
  for (const child of children.values()) total += evictableAmount(child)
  return total
}
