import { scryptSync } from 'node:crypto'
import {
  AccessControl,
  type AccessControlOptions,
  type AccessState,
  EMPTY_ACCESS_STATE,
  hashToken,
  PasswordHasher,
  parseGrants
} from '../../src/access/index.js'
import { silentLogger, systemClock } from '../../src/kernel/index.js'

/** Returns a stored password with scrypt's lowest cost. `PasswordHasher` takes the cost from the hash, so it verifies this one at once. */
export function cheapPasswordHash(password: string): string {
  const key = scryptSync(password, 'salt', 32, { N: 2, r: 1, p: 1 })
  return `scrypt$2$1$1$${btoa('salt')}$${key.toString('base64')}`
}

/** Creates the real access control, enabled. `applications` maps each application's name to its roles; the name is also its token. */
export function accessControl(
  applications: Readonly<Record<string, string[]>>,
  options: Partial<AccessControlOptions> = {}
) {
  let state: AccessState = {
    ...EMPTY_ACCESS_STATE,
    applications: Object.entries(applications).map(([name, roles]) => ({
      name,
      description: '',
      tokenHash: hashToken(name),
      tokenPrefix: '',
      grants: parseGrants(roles),
      metaData: {}
    }))
  }
  const gate = new AccessControl({
    isClosed: true,
    state: () => state,
    passwords: new PasswordHasher(),
    loginTtlMs: 30_000,
    clock: systemClock,
    audit: silentLogger,
    ...options
  })
  const deleteAll = () => {
    state = EMPTY_ACCESS_STATE
    gate.changed()
  }
  return { gate, deleteAll }
}
