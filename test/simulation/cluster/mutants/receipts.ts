import type { ClusterMutant } from './mutants.js'

const DIRECTORY = 'src/eventstore/features/receipts'

/** Mutants that let a retry be stored, or deny it the first result. */
export const RECEIPT_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'receipts-not-loaded',
    description: 'a restart forgets the receipts in the checkpoint',
    patches: [{ file: `${DIRECTORY}/receipt-table`, find: 'this.#loadPage(page, open)', replace: '' }],
    invariant: 'one transaction per key',
    with: ['receipts', 'powerLoss'],
    isExclusive: true,
    seed: 1
  },
  {
    name: 'receipts-on-leader-only',
    description: 'only the proposer of an entry stores its receipt',
    patches: [
      {
        file: `${DIRECTORY}/receipt-state`,
        find: 'const claim of outcome',
        replace: 'const claim of this.proposed.size > 0 ? outcome : []'
      }
    ],
    invariant: 'one transaction per key',
    with: ['receipts', 'leadership', 'kill'],
    isExclusive: true,
    seed: 1
  },
  {
    name: 'receipts-by-wall-clock',
    description: 'receipts expire by the wall clock of the leader',
    patches: [
      {
        file: `${DIRECTORY}/receipt-clock`,
        find: 'this.nowMs + tickMsOf(windowMs)',
        replace: 'this.clock.now()'
      },
      { file: `${DIRECTORY}/receipt-state`, find: '<= this.clock.nowMs', replace: '<= wallMs' }
    ],
    invariant: 'one transaction per key',
    with: ['receipts', 'clockSteps', 'deletion', 'earlyDeletion'],
    isExclusive: true,
    seed: 1
  },
  {
    name: 'late-automatic-key',
    description: 'a resend is stored after the receipt of its automatic key was dropped',
    patches: [
      {
        file: `${DIRECTORY}/receipt-state`,
        find: 'claim.expiresAtMs <= Math.max(wallMs, forgottenUntilMs)',
        replace: 'false'
      }
    ],
    invariant: 'one transaction per key',
    with: ['receipts'],
    isExclusive: true,
    seed: 2
  },
  {
    name: 'any-attempt-commits',
    description: 'every attempt of a command counts as the owner of its receipt',
    patches: [
      {
        file: `${DIRECTORY}/receipt-state`,
        find: 'attempt !== 0 && attempt === receipt.attempt',
        replace: 'attempt !== 0'
      }
    ],
    invariant: 'one transaction per key',
    with: ['receipts'],
    isExclusive: true,
    seed: 1
  }
]
