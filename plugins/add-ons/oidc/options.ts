import { type Findings, isRole, ROLES, type Settings } from '../../../src/plugin-api.js'
import type { ClaimMapping } from './principal.js'

export interface OidcOptions {
  readonly issuer: string
  readonly algorithms: readonly string[]
  /** Empty if bearer tokens are not accepted. */
  readonly audience: readonly string[]
  readonly mapping: ClaimMapping
  /** Undefined if single sign-on is disabled. */
  readonly login: LoginOptions | undefined
}

export type LoginOptions = ReturnType<typeof readLogin>

const OWN = 'myelin.oidc'
const OAUTH2 = 'axoniq.axonserver.enterprise.oauth2'
const REGISTRATION = 'spring.security.oauth2.client.registration'
const PROVIDER = 'spring.security.oauth2.client.provider'
const GOOGLE_ISSUER = 'https://accounts.google.com'
const ENTRA_ID_MULTI_TENANT = /^https:\/\/login\.microsoftonline\.\w+\/(common|organizations)(\/|$)/
const ASYMMETRIC_ALGORITHM = /^([RPE]S(256|384|512)|EdDSA|Ed25519)$/
/** The parameters that make the flow secure, or that determine how the callback arrives. */
const RESERVED_PARAMETER =
  /^(client_id|code_challenge.*|nonce|redirect_uri|request(_uri)?|response_(mode|type)|scope|state)$/

/** Reads the plugin's properties. Throws if any is invalid. */
export function readOptions(settings: Settings): OidcOptions {
  const problems: string[] = []
  const options = read(settings, problems)
  if (problems.length > 0) throw new Error(problems.join('. '))
  return options
}

/** Reports invalid properties for `myelin config check`. It does not contact the provider. */
export function checkOptions(settings: Settings): Findings {
  const problems: string[] = []
  read(settings, problems)
  return { problems, warnings: [], notes: [] }
}

function read(settings: Settings, problems: string[]): OidcOptions {
  const id = registrationId(settings)
  const provider = settings.map(REGISTRATION).get(`${id}.provider`) ?? id
  const issuer =
    settings.string(`${OWN}.issuer`) ||
    settings.map(PROVIDER).get(`${provider}.issuer-uri`) ||
    (provider === 'google' ? GOOGLE_ISSUER : '')
  if (!isIssuerUrl(issuer))
    problems.push(
      `Set ${OWN}.issuer (or ${PROVIDER}.${provider}.issuer-uri) to the issuer URL of the identity provider. It must use https, unless its host is localhost, and have no credentials, query or fragment`
    )
  if (ENTRA_ID_MULTI_TENANT.test(issuer))
    problems.push(
      `The issuer must name one tenant by its ID, as in https://login.microsoftonline.com/TENANT_ID/v2.0. Otherwise, every tenant could grant roles`
    )

  const algorithms = settings.list(`${OWN}.algorithms`)
  if (algorithms.length === 0 || !algorithms.every(name => ASYMMETRIC_ALGORITHM.test(name)))
    problems.push(
      `${OWN}.algorithms must list only asymmetric signature algorithms, such as RS256, PS256, ES256 and EdDSA`
    )

  const mapping = readMapping(settings, problems)
  const audience = settings.list(`${OWN}.audience`)
  const login = settings.boolean(`${OAUTH2}.enabled`)
    ? readLogin(settings, { id, issuer, mapping }, problems)
    : undefined
  if (audience.length === 0 && login === undefined)
    problems.push(
      `The plugin oidc has nothing to do. Set ${OWN}.audience to accept bearer tokens, or ${OAUTH2}.enabled=true for single sign-on`
    )
  if (login !== undefined && audience.includes(login.clientId))
    problems.push(
      `${OWN}.audience contains the dashboard's client ID, so ID tokens would be accepted as access tokens. Use a separate audience`
    )
  return { issuer, algorithms, audience, mapping, login }
}

function readMapping(settings: Settings, problems: string[]): ClaimMapping {
  const roles = new Map([...settings.map(`${OWN}.roles`)].map(([value, text]) => [value, splitList(text)]))
  if (roles.size === 0)
    problems.push(
      `No claim is mapped to a role, so the plugin oidc would reject everyone. The roles of registered users do not apply. Set ${OWN}.roles.VALUE=ROLE@context`
    )
  for (const [value, granted] of roles)
    for (const role of granted.filter(role => !isRole(role.replace(/@\S+$/, ''))))
      problems.push(
        `${OWN}.roles.${value} contains "${role}", which is not ROLE or ROLE@context. The roles are ${ROLES.join(', ')}`
      )
  return {
    nameClaim: settings.string(`${OWN}.name-claim`) || 'sub',
    roleClaims: settings.list(`${OWN}.role-claims`),
    roles
  }
}

/** Returns the only client registration, or else the one that `mode` selects. */
function registrationId(settings: Settings): string {
  const [only, ...others] = new Set([...settings.map(REGISTRATION).keys()].map(key => key.split('.')[0]!))
  if (only !== undefined && others.length === 0) return only
  return settings.string(`${OAUTH2}.mode`) === 'google' ? 'google' : 'oidcclient'
}

function readLogin(
  settings: Settings,
  { id, issuer, mapping }: { id: string; issuer: string; mapping: ClaimMapping },
  problems: string[]
) {
  const registered = (name: string) => settings.map(REGISTRATION).get(`${id}.${name}`) || undefined
  const clientId = registered('client-id') ?? ''
  if (clientId === '')
    problems.push(`${OAUTH2}.enabled is true, so ${REGISTRATION}.${id}.client-id must be set`)

  const path = `/login/oauth2/code/${id}`
  const written = registered('redirect-uri')?.replace('{action}', 'login').replace('{registrationId}', id)
  const redirectUri = written === `{baseUrl}${path}` ? undefined : written
  if (redirectUri !== undefined && !(/^https?:\/\/[^{}?#]+$/.test(redirectUri) && redirectUri.endsWith(path)))
    problems.push(`${REGISTRATION}.${id}.redirect-uri must be an absolute URL that ends with ${path}`)

  const parameters = Object.fromEntries(settings.map(`${OAUTH2}.request-params`))
  for (const name of Object.keys(parameters).filter(name => RESERVED_PARAMETER.test(name)))
    problems.push(`${OAUTH2}.request-params.${name} would replace a parameter of the login itself. Remove it`)

  const method =
    registered('client-authentication-method') ??
    (id === 'google' ? 'client_secret_post' : 'client_secret_basic')
  return {
    id,
    label: registered('client-name') ?? URL.parse(issuer)?.hostname ?? id,
    clientId,
    clientSecret: method === 'none' ? undefined : registered('client-secret'),
    sendsSecretInBody: method === 'client_secret_post',
    scope: [...new Set(['openid', ...splitList(registered('scope') ?? 'profile,email')])].join(' '),
    redirectUri,
    parameters,
    logsOutAtProvider: settings.boolean(`${OAUTH2}.force-oidc-logout`),
    lifetimeMs: settings.number(`${OWN}.session-lifetime`),
    mapping: { ...mapping, nameClaim: settings.map(`${OAUTH2}.username-map`).get(id) || mapping.nameClaim }
  }
}

/** Over plain HTTP, anyone on the network could substitute the signing keys. */
function isIssuerUrl(text: string): boolean {
  const url = URL.parse(text)
  if (url === null || url.username + url.password + url.search + url.hash !== '') return false
  return (
    url.protocol === 'https:' ||
    (url.protocol === 'http:' && ['localhost', '127.0.0.1', '[::1]'].includes(url.hostname))
  )
}

function splitList(text: string): string[] {
  return text.split(/[\s,]+/).filter(item => item !== '')
}
