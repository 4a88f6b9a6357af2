export { AccessAdministration, type SaveApplication, type SaveUser } from './access-administration.js'
export { type AccessChange, changeAccess, withoutContext } from './access-change.js'
export type { RefusalReason } from './access-control.js'
export { AccessControl, type AccessControlOptions } from './access-control.js'
export {
  type AccessState,
  type ApplicationRecord,
  NOBODY
} from './access-records.js'
export { hashToken, keptOf, newToken } from './access-token.js'
export { type AuthenticationRequest, Authenticator, type Principal } from './authenticator.js'
export {
  formatGrants,
  type Grants,
  joinGrants,
  parseGrants
} from './grants.js'
export { networkOf } from './network-of.js'
export { keepLastAdministrator, refuseOwnAccount } from './own-account.js'
export { Passwords } from './passwords.js'
export { RefusalLines } from './refusal-lines.js'
