import { formatList, type Problem } from '../kernel/index.js'
import type { AccessState } from './access-records.js'

/** As for a certificate: this long before the expiry, or a third of the lifetime if that is shorter. */
const WARNING_MS_MAX = 30 * 86_400_000
const NAMES_MAX = 5

/** Returns one problem for the tokens that have expired, and one for those that soon will. Each starts with the earliest. */
export function expiringTokens({ applications }: AccessState, nowMs: number): Problem[] {
  const due = applications
    .flatMap(({ name, expiry }) => (expiry === undefined ? [] : { name, ...expiry }))
    .filter(({ atMs, lifetimeMs }) => atMs - nowMs <= Math.min(WARNING_MS_MAX, lifetimeMs / 3))
    .sort((a, b) => a.atMs - b.atMs)
  return [true, false].flatMap(hasExpired => {
    const tokens = due.filter(({ atMs }) => atMs <= nowMs === hasExpired)
    if (tokens.length === 0) return []
    const names = tokens.slice(0, NAMES_MAX).map(({ name }) => name)
    if (tokens.length > NAMES_MAX) names.push(`${tokens.length - NAMES_MAX} more`)
    const isOne = tokens.length === 1
    const verb = hasExpired
      ? isOne
        ? 'has expired'
        : 'have expired'
      : isOne
        ? 'expires soon'
        : 'expire soon'
    const when = `${isOne ? 'It' : 'The first'} ${hasExpired ? 'expired' : 'expires'} at ${new Date(tokens[0]!.atMs).toISOString()}`
    return {
      kind: 'credentialExpiring',
      severity: 'degraded',
      context: '_admin',
      isClusterWide: true,
      title: `The ${isOne ? 'token' : 'tokens'} of ${formatList(names)} ${verb}`,
      meaning: `${when}. An application with an expired token cannot call the cluster`,
      remedy:
        'Delete an application that is no longer used. Otherwise renew its token, and deploy the new one while the old one still works',
      command: ['renew-token', '--application', tokens[0]!.name, '--overlap', '1d'],
      isCommandOptional: true
    }
  })
}
