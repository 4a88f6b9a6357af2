export type { Principal } from '../wire/index.js'
export {
  AccessAdministration,
  rejectOwnAccountChange,
  requireRemainingAdministrator,
  type SaveApplicationRequest,
  type SaveUserRequest
} from './access-administration.js'
export {
  type AccessChange,
  applyAccessChange,
  findApplication,
  removeContextGrants
} from './access-change.js'
export { AccessControl, type AccessControlOptions, type RefusalReason } from './access-control.js'
export {
  type AccessState,
  type ApplicationRecord,
  EMPTY_ACCESS_STATE
} from './access-records.js'
export { hashToken, newToken, systemTokenFile, toStoredToken } from './access-token.js'
export { type AuthenticationRequest, Authenticator } from './authenticator.js'
export { clientNetworkKey } from './client-network-key.js'
export {
  formatGrants,
  type Grants,
  mergeGrants,
  parseGrants,
  rightsOfRoles
} from './grants.js'
export { LogRateLimiter } from './log-rate-limiter.js'
export { LoginProvider } from './login-provider.js'
export { PasswordHasher } from './password-hasher.js'
export { PendingAuthLimiter } from './pending-auth-limiter.js'
