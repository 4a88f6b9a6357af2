export { AccessAdministration, type SaveApplication, type SaveUser } from './access-administration.js'
export { type AccessChange, changeAccess, withoutContext } from './access-change.js'
export { AccessControl, type AccessControlOptions, type RefusalReason } from './access-control.js'
export {
  type AccessState,
  type ApplicationRecord,
  NOBODY,
  type UserRecord
} from './access-records.js'
export { hashToken, keptOf, newToken } from './access-token.js'
export {
  EVERY_CONTEXT,
  FULL_RIGHTS,
  formatGrants,
  type Grant,
  type Grants,
  joinGrants,
  parseGrants,
  seesContext
} from './grants.js'
export type { FixedToken } from './known-callers.js'
export { networkOf } from './network-of.js'
export { keepLastAdministrator, refuseOwnAccount } from './own-account.js'
export { Passwords } from './passwords.js'
export { RefusalLines } from './refusal-lines.js'
