import {
  AccessControl,
  type ApplicationRecord,
  newToken,
  PasswordHasher,
  toStoredToken
} from '../src/access/index.js'
import { silentLogger, systemClock } from '../src/kernel/index.js'
import type { Identity } from '../src/wire/index.js'
import { median } from './raft/stats.js'

const CALLERS = 5_000
const ROUNDS = 21

/** Measures the CPU time to check whether a token allows appends, in microseconds, for a new token and for a known one. */
export function tokenCheck(): { readonly firstMicros: number; readonly knownMicros: number } {
  const tokens = Array.from({ length: CALLERS }, newToken)
  const applications: ApplicationRecord[] = tokens.map((token, i) => ({
    name: `application-${i}`,
    description: '',
    metaData: {},
    grants: [{ context: 'default', roles: ['USE_CONTEXT'] }],
    ...toStoredToken(token)
  }))
  const state = { applications, users: [] }
  const checkAll = (control: AccessControl) => {
    const before = process.cpuUsage()
    for (const token of tokens)
      control.check(control.identify({ token, from: 'localhost' }) as Identity, 'APPEND_EVENT', 'default')
    const { user, system } = process.cpuUsage(before)
    return (user + system) / CALLERS
  }
  const rounds = Array.from({ length: ROUNDS }, () => {
    const control = new AccessControl({
      isClosed: true,
      state: () => state,
      passwords: new PasswordHasher(),
      loginTtlMs: 0,
      clock: systemClock,
      audit: silentLogger
    })
    return { first: checkAll(control), known: checkAll(control) }
  })
  return {
    firstMicros: median(rounds.map(({ first }) => first)),
    knownMicros: median(rounds.map(({ known }) => known))
  }
}
