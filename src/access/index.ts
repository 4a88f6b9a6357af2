export type { Principal } from '../wire/index.js'
export {
  AccessAdministration,
  type Expires,
  rejectOwnAccountChange,
  requireAdministratorPassword,
  requireRemainingAdministrator,
  type SaveApplicationRequest,
  type SaveUserRequest
} from './access-administration.js'
export {
  type AccessChange,
  applyAccessChange,
  findApplication,
  removeContextGrants,
  withoutTokenUsage
} from './access-change.js'
export { AccessControl, type AccessControlOptions, type RefusalReason } from './access-control.js'
export {
  type AccessState,
  type ApplicationRecord,
  EMPTY_ACCESS_STATE,
  type TokenExpiry
} from './access-records.js'
export {
  hashToken,
  newToken,
  parseExpiry,
  parseOverlapMs,
  systemTokenFile,
  toStoredToken
} from './access-token.js'
export { MASK } from './audit-details.js'
export { AuditLog, type AuditOutcome, CLIENT_CLOSED_REQUEST, outcomeOf } from './audit-log.js'
export { type AuthenticationRequest, Authenticator } from './authenticator.js'
export { clientNetworkKey } from './client-network-key.js'
export {
  formatGrants,
  type Grants,
  isAdministrator,
  mergeGrants,
  parseGrants,
  rightsOfRoles
} from './grants.js'
export { LogRateLimiter } from './log-rate-limiter.js'
export { LoginProvider } from './login-provider.js'
export { PasswordHasher } from './password-hasher.js'
export { PendingAuthLimiter } from './pending-auth-limiter.js'
export { expiringTokens } from './token-expiry.js'
export { TokenUsageRecorder } from './token-usage.js'
