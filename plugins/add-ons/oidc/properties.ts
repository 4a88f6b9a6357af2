import type { PropertyDeclaration } from '../../../src/plugin-api.js'

const REGISTRATION = 'spring.security.oauth2.client.registration.<google|oidcclient>'

const PROPERTIES = [
  {
    name: 'myelin.oidc.issuer',
    type: 'string',
    defaultText: "the `issuer-uri` of the client registration's provider, or Google's issuer for `google`",
    protects: 'logins',
    doc: 'Issuer URL of the identity provider, exactly as its tokens spell it.'
  },
  {
    name: 'myelin.oidc.audience',
    type: 'list',
    protects: 'logins',
    doc: 'Accept bearer tokens whose `aud` claim contains one of these values. For Cognito, list client IDs. If unset, no bearer token is accepted.'
  },
  {
    name: 'myelin.oidc.algorithms',
    type: 'list',
    default: 'RS256, PS256, ES256',
    protects: 'logins',
    doc: 'Accepted signature algorithms. Only asymmetric ones are allowed.'
  },
  {
    name: 'myelin.oidc.name-claim',
    type: 'string',
    default: 'sub',
    protects: 'logins',
    doc: 'Claim that holds the name of the caller.'
  },
  {
    name: 'myelin.oidc.role-claims',
    type: 'list',
    default: 'roles, groups',
    protects: 'logins',
    doc: 'Claims whose values are looked up in `myelin.oidc.roles`. Use dots for a nested claim, as in `realm_access.roles`.'
  },
  {
    name: 'myelin.oidc.roles.<value>',
    type: 'string',
    hasExactKeys: true,
    protects: 'logins',
    doc: 'Roles of callers who have this value in one of the role claims, as a comma-separated list of `ROLE@context`.'
  },
  {
    name: 'myelin.oidc.session-lifetime',
    type: 'duration',
    default: '1h',
    unit: 's',
    min: 1000,
    max: 3_600_000,
    protects: 'logins',
    doc: 'Time after which a dashboard user must log in through the provider again. At most an hour.'
  },
  {
    name: 'axoniq.axonserver.enterprise.oauth2.enabled',
    type: 'boolean',
    default: false,
    protects: 'logins',
    doc: 'Let dashboard users log in through the identity provider. The server refuses to start if this is `true` and access control is disabled.'
  },
  {
    name: 'axoniq.axonserver.enterprise.oauth2.mode',
    type: 'choice',
    choices: ['google', 'oidc'],
    doc: 'Client registration to use if there are several: `google`, or `oidcclient` for `oidc`.'
  },
  {
    name: 'axoniq.axonserver.enterprise.oauth2.username-map.<provider>',
    type: 'string',
    defaultText: 'the value of `myelin.oidc.name-claim`',
    doc: 'Claim that holds the name of a dashboard user, by client registration.'
  },
  {
    name: 'axoniq.axonserver.enterprise.oauth2.request-params.<name>',
    type: 'string',
    doc: 'Additional parameters for the redirect to the provider, such as `prompt`.'
  },
  {
    name: 'axoniq.axonserver.enterprise.oauth2.force-oidc-logout',
    type: 'boolean',
    default: false,
    doc: 'On logout, also end the session at the provider.'
  },
  { name: `${REGISTRATION}.client-id`, type: 'string', doc: 'Client ID of the dashboard.' },
  {
    name: `${REGISTRATION}.client-secret`,
    type: 'string',
    sensitive: true,
    doc: 'Client secret of the dashboard. Omit it for a public client.'
  },
  {
    name: `${REGISTRATION}.client-authentication-method`,
    type: 'choice',
    defaultText: '`client_secret_basic`, or `client_secret_post` for `google`',
    choices: ['client_secret_basic', 'client_secret_post', 'none'],
    doc: 'How the client secret is sent.'
  },
  {
    name: `${REGISTRATION}.client-name`,
    type: 'string',
    defaultText: 'the host name of the issuer',
    doc: 'Name of the provider on the login page.'
  },
  {
    name: `${REGISTRATION}.provider`,
    type: 'string',
    defaultText: 'the name of the registration',
    doc: 'Provider whose `issuer-uri` applies.'
  },
  {
    name: `${REGISTRATION}.scope`,
    type: 'list',
    defaultText: '`profile, email`',
    doc: 'Scopes to request. `openid` is always added.'
  },
  {
    name: `${REGISTRATION}.redirect-uri`,
    type: 'string',
    defaultText: '`{baseUrl}/login/oauth2/code/{registrationId}`',
    doc: 'URL to which the provider sends users back. Set it if a proxy changes the path.'
  },
  {
    name: 'spring.security.oauth2.client.provider.<provider>.issuer-uri',
    type: 'string',
    doc: 'Issuer URL of a provider, such as a Keycloak realm.'
  }
] as const satisfies readonly PropertyDeclaration[]

export default PROPERTIES
