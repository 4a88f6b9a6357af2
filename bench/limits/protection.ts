import {
  AccessControl,
  type ApplicationRecord,
  newToken,
  PasswordHasher,
  toStoredToken
} from '../../src/access/index.js'
import { silentLogger, systemClock } from '../../src/kernel/index.js'
import type { Identity } from '../../src/wire/index.js'
import { quantile, ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { Myelin } from '../systems/myelin.js'
import { withSystems } from '../systems/system.js'
import { compareSystems, WORKLOADS } from '../workloads.js'

const ROWS = [
  'aggregate-32',
  'classic-replay',
  'command-1',
  'command-64',
  'command-64c',
  'append-1',
  'append-64',
  'bulk'
] as const
const CALLERS = 5000

/** Measures the cost of access control and TLS. */
export function protection(run: Run): Promise<void> {
  const rounds = Array.from({ length: 21 }, tokenChecks())
  run.atMost(
    'µs to check a new token',
    quantile(
      rounds.map(([first]) => first!),
      0.5
    ),
    5
  )
  run.atMost(
    'µs to check a known token',
    quantile(
      rounds.map(([, known]) => known!),
      0.5
    ),
    5
  )
  const token = newToken()
  const variants = [
    { name: 'plain' },
    { name: 'access control', token },
    { name: 'and TLS', token, tls: true }
  ]
  return withSystems(
    variants.map(options => () => Myelin.start(options)),
    async systems => {
      for (const row of ROWS) {
        const [plain, access, tls] = await compareSystems(run, systems, WORKLOADS[row], {
          rounds: 15,
          warmUpSeconds: 3
        })
        run.atMost('CPU ratio with access control', ratioOf(access!, plain!, 'cpuMicros'), 1.05)
        run.atMost(
          'CPU ratio with TLS as well',
          ratioOf(tls!, plain!, 'cpuMicros'),
          row === 'classic-replay' ? 1.5 : 1.2
        )
      }
    }
  )
}

/** Returns a function that measures the CPU time to check whether a token allows appends, in µs, for a new token and for a known one. */
function tokenChecks(): () => number[] {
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
  return () => {
    const control = new AccessControl({
      isClosed: true,
      state: () => state,
      passwords: new PasswordHasher(),
      loginTtlMs: 0,
      clock: systemClock,
      audit: silentLogger
    })
    return [checkAll(control), checkAll(control)]
  }
}
