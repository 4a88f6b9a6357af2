import { ServerError } from '../wire/index.js'
import type { AccessState, ApplicationRecord, TokenExpiry, UserRecord } from './access-records.js'
import { ALL_CONTEXTS, type Grants } from './grants.js'

/** A change to applications or users, as stored in the `_admin` log. Tokens and passwords appear only as hashes. */
export type AccessChange =
  /** If the token is omitted, the application must already exist and keeps its token. See `NewToken` for `expiry`. */
  | {
      readonly kind: 'saveApplication'
      readonly application: Omit<ApplicationRecord, keyof NewToken | 'formerToken' | 'usage'> &
        Partial<NewToken>
    }
  /** With `overlapEndsAtMs`, the old token remains valid until then, or until its own expiry. */
  | ({ readonly kind: 'renewToken'; readonly name: string; readonly overlapEndsAtMs?: number } & NewToken)
  /** A node has seen these tokens in use. It also starts to track all others. */
  | { readonly kind: 'recordTokenUse'; readonly tokenHashes: readonly string[]; readonly atMs: number }
  | { readonly kind: 'deleteApplication'; readonly name: string }
  /** If the password is omitted, an existing user keeps their password. */
  | { readonly kind: 'saveUser'; readonly user: UserRecord }
  | { readonly kind: 'deleteUser'; readonly name: string }

export type StoredToken = Pick<ApplicationRecord, 'tokenHash' | 'tokenPrefix'>

/** Without `expiry`, a token that stays the same keeps its expiry, and another has none. Null removes it. */
type NewToken = StoredToken & { readonly expiry?: TokenExpiry | null }

export const NAME_CHARACTERS_MAX = 255

/**
 * Returns the state that results from a change. `hasContext` must treat `_admin` as an existing context. Throws AXONIQ-2311 for an invalid
 * name or a duplicate token, AXONIQ-1300 for an unknown application, and AXONIQ-1302 for a role in an unknown context.
 */
export function applyAccessChange(
  state: AccessState,
  change: AccessChange,
  hasContext: (name: string) => boolean
): AccessState {
  switch (change.kind) {
    case 'saveApplication': {
      const { application } = change
      validate(application, hasContext)
      const found = state.applications.find(({ name }) => name === application.name)
      const { tokenHash = found?.tokenHash, tokenPrefix = found?.tokenPrefix } = application
      if (tokenHash === undefined || tokenPrefix === undefined) throw unknownApplication(application.name)
      return withApplication(state, withToken({ ...application, tokenHash, tokenPrefix }, found))
    }
    case 'renewToken': {
      const { name, tokenHash, tokenPrefix, expiry = null, overlapEndsAtMs } = change
      const found = findApplication(state, name)
      const renewed = withToken({ ...found, tokenHash, tokenPrefix, expiry }, found)
      if (overlapEndsAtMs === undefined) return withApplication(state, renewed)
      const expiresAtMs = Math.min(overlapEndsAtMs, found.expiry?.atMs ?? overlapEndsAtMs)
      return withApplication(state, { ...renewed, formerToken: { tokenHash: found.tokenHash, expiresAtMs } })
    }
    case 'recordTokenUse': {
      const { atMs } = change
      const used = new Set(change.tokenHashes)
      // The latest report wins even if its time is earlier, so that the time of a wrong clock does not stick.
      const track = (application: ApplicationRecord): ApplicationRecord => {
        const usage = application.usage ?? { trackedSinceMs: atMs }
        if (used.has(application.tokenHash))
          return { ...application, usage: { ...usage, lastUsedAtMs: atMs } }
        return usage === application.usage ? application : { ...application, usage }
      }
      return { ...state, applications: state.applications.map(track) }
    }
    case 'deleteApplication': {
      const found = findApplication(state, change.name)
      return { ...state, applications: state.applications.filter(application => application !== found) }
    }
    case 'saveUser': {
      validate(change.user, hasContext)
      const found = state.users.find(({ name }) => name === change.user.name)
      const password = change.user.password ?? found?.password
      const user: UserRecord = { ...change.user, ...(password === undefined ? {} : { password }) }
      return { ...state, users: withRecord(state.users, user) }
    }
    case 'deleteUser':
      return { ...state, users: state.users.filter(({ name }) => name !== change.name) }
  }
}

/** Removes all grants for a deleted context, so that they do not apply to a future context with the same name. */
export function removeContextGrants(state: AccessState, context: string): AccessState {
  const remaining = <T extends { readonly grants: Grants }>(record: T): T =>
    record.grants.some(grant => grant.context === context)
      ? { ...record, grants: record.grants.filter(grant => grant.context !== context) }
      : record
  return { applications: state.applications.map(remaining), users: state.users.map(remaining) }
}

/** Forgets when the tokens were used. A restored cluster does not know about the uses since its backup. */
export function withoutTokenUsage(state: AccessState): AccessState {
  return { ...state, applications: state.applications.map(({ usage: _, ...application }) => application) }
}

/** Carries over the expiry, the usage and the overlap of the former record, if it had the same token. */
function withToken(
  {
    expiry: given,
    usage: _usage,
    formerToken: _formerToken,
    ...application
  }: Omit<ApplicationRecord, 'expiry'> & NewToken,
  former: ApplicationRecord | undefined
): ApplicationRecord {
  const same = former?.tokenHash === application.tokenHash ? former : undefined
  const expiry = given === undefined ? same?.expiry : given
  return {
    ...application,
    ...(expiry && { expiry }),
    ...(same?.formerToken && { formerToken: same.formerToken }),
    ...(same?.usage && { usage: same.usage })
  }
}

function withApplication(state: AccessState, application: ApplicationRecord): AccessState {
  const { name, tokenHash } = application
  if (state.applications.some(other => other.tokenHash === tokenHash && other.name !== name))
    throw new ServerError(
      'AXONIQ-2311',
      `Another application already uses this token. Choose a different token for ${name}`
    )
  return { ...state, applications: withRecord(state.applications, application) }
}

function withRecord<T extends { readonly name: string }>(records: readonly T[], record: T): readonly T[] {
  return [...records.filter(({ name }) => name !== record.name), record].sort((a, b) =>
    a.name < b.name ? -1 : 1
  )
}

/** Returns the application with this name. Throws AXONIQ-1300 if there is none. */
export function findApplication({ applications }: AccessState, name: string): ApplicationRecord {
  const found = applications.find(application => application.name === name)
  if (found === undefined) throw unknownApplication(name)
  return found
}

function unknownApplication(name: string): ServerError {
  return new ServerError('AXONIQ-1300', `Application ${name} does not exist`)
}

function validate(
  { name, grants }: { readonly name: string; readonly grants: Grants },
  hasContext: (name: string) => boolean
): void {
  if (name === '' || name.length > NAME_CHARACTERS_MAX)
    throw new ServerError('AXONIQ-2311', `The name must be 1 to ${NAME_CHARACTERS_MAX} characters long`)
  const missing = grants.find(({ context }) => context !== ALL_CONTEXTS && !hasContext(context))
  if (missing !== undefined)
    throw new ServerError(
      'AXONIQ-1302',
      `Cannot grant ${name} a role in context ${missing.context}: the context does not exist`
    )
}
