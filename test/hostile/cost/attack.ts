import { OPERATIONS, type Operation } from '../../../src/wire/access/operation.js'
import type { Role } from '../../../src/wire/index.js'

export const MIB = 1024 * 1024
/** The payload size of the events and snapshots that the attacker has stored. */
export const LARGE_PAYLOAD_BYTES = 3 * MIB

/** The role of an attacker. `NONE` has no token, `ANY` has a role that grants no operation, and `ALL` has every role of a tenant. */
export type Attacker = Role | 'NONE' | 'ANY' | 'ALL'

/** A gRPC method or an HTTP route. */
export interface Target {
  readonly name: string
  readonly attacker: Attacker
  /** A valid request, from which the attacks are derived. */
  readonly example: Attack
  readonly attacks: readonly Attack[]
}

export interface Attack {
  readonly name: string
  /** A `request` is a single one, and is `cheap` if it is small. A `flood` consists of many. */
  readonly kind: 'cheap' | 'request' | 'flood'
  /** An outcome that is a finding, and what it proves. */
  readonly forbidden?: { readonly outcome: string; readonly meaning: string }
  /** Makes one call of a flood, and waits for its outcome. The default is a flood of the smallest size. */
  launchOne?(): Promise<Launched>
  /** Resolves once everything has been sent, or the node accepts no more. The connections stay open. Only a flood uses `size`. */
  launch(size: FloodSize): Promise<Launched>
}

export interface Launched {
  /** How the calls have ended so far: `OK`, `closed` if without a status, an AXONIQ code, or else the gRPC or HTTP status. */
  readonly outcomes: ReadonlySet<string>
  close(): void
}

/** The size of a flood. */
export interface FloodSize {
  readonly calls: number
  readonly bytes: number
  /** A flood stops after this long, because the node may apply backpressure. */
  readonly durationMs: number
}

/** Returns the size of a flood that overwhelms a node with this memory limit. */
export function floodSizeFor(memoryBytesMax: number): FloodSize {
  return {
    calls: memoryBytesMax / 16_384,
    bytes: 2 * memoryBytesMax,
    durationMs: 1000 + memoryBytesMax / 65_536
  }
}

/** A request that is derived from a valid one. It is built only when needed, because it may be large. */
export interface Variant<Request> {
  readonly name: string
  readonly isCheap?: boolean
  build(): Request
}

/** Returns the role that grants `operation` and the fewest others. */
export function leastRoleFor(operation: Operation): Attacker {
  if (operation === 'OPEN') return 'NONE'
  const grants = Object.values(OPERATIONS).flat()
  const power = (role: Role) => grants.filter(other => other === role).length
  // `BACKUP` is an operator's role, and would take the place of the tenants, for whom the backup routes work differently.
  const roles: Role[] = [...OPERATIONS[operation]].filter(role => role !== 'BACKUP')
  return roles.sort((a, b) => power(a) - power(b))[0] ?? 'ANY'
}

/** Waits for a promise, but for at most `timeoutMs`. Returns whether it was fulfilled in time. */
export async function waitAtMost(timeoutMs: number, promise: Promise<unknown>): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined
  const timeout = new Promise<boolean>(resolve => {
    timer = setTimeout(resolve, timeoutMs, false)
  })
  return Promise.race([promise.then(() => true), timeout]).finally(() => clearTimeout(timer))
}
