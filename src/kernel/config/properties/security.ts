import { choice, duration, flag, group, int, list, path, text } from '../property.js'

const SECRET = { sensitive: true }

export const TLS_PROPERTIES = group('TLS', 'axoniq.axonserver.ssl', [
  flag('.enabled', false, 'TLS on both gRPC ports.'),
  path('.cert-chain-file', null, 'Certificate chain (PEM) of the gRPC ports.'),
  path('.private-key-file', null, 'Private key (PEM, PKCS#8) that belongs to the chain.'),
  path(
    '.internal-cert-chain-file',
    null,
    'Certificate chain (PEM) of the internal port, if it has its own.',
    {
      inherits: '.cert-chain-file'
    }
  ),
  path(
    '.internal-private-key-file',
    null,
    'Private key (PEM, PKCS#8) of the internal port, if it has its own.',
    {
      inherits: '.private-key-file'
    }
  ),
  path(
    '.internal-trust-manager-file',
    null,
    'Certificate authorities (PEM) whose certificates nodes accept from each other.',
    {
      defaultText: 'the authorities that Node.js trusts'
    }
  ),
  choice(
    '.client-auth',
    ['none', 'optional', 'require'],
    'none',
    'Whether clients are asked for a certificate (mutual TLS).'
  ),
  path(
    '.trust-manager-file',
    null,
    'Certificate authorities (PEM) whose certificates are accepted from clients.'
  ),
  choice(
    '.internal-client-auth',
    ['none', 'require'],
    'none',
    'Whether a node that connects to another node must show a certificate too.'
  ),
  choice(
    '.client-cert-principal',
    ['cn', 'san-uri', 'off'],
    'off',
    'Part of a client certificate that names the application when a call has no token.'
  ),
  list(
    '.enabled-protocols',
    null,
    'TLS versions of both gRPC ports: TLSv1.2, TLSv1.3. Nodes use the newest among themselves.',
    { defaultText: 'both', aliases: ['.protocols'] }
  ),
  list('.ciphers', null, 'Cipher suites of both gRPC ports, by their IANA or OpenSSL names.', {
    defaultText: 'those of Node.js',
    aliases: ['.cipher-suites']
  }),
  flag('security.require-ssl', false, 'Serve only HTTPS on the HTTP port.'),
  text('server.ssl.key-store-type', null, 'Kind of the HTTP key store: PKCS12.'),
  path('server.ssl.key-store', null, 'Key store with key and certificate of the HTTP port; turns HTTPS on.'),
  text('server.ssl.key-store-password', null, 'Password of the key store.', SECRET),
  text('server.ssl.key-alias', null, 'Which key of the key store to use.'),
  path('server.ssl.certificate', null, 'Certificate chain (PEM) of the HTTP port, instead of a key store.'),
  path('server.ssl.certificate-private-key', null, 'Private key (PEM) of the HTTP port.'),
  choice(
    'server.ssl.client-auth',
    ['none', 'want', 'need'],
    null,
    'Whether HTTP clients are asked for a certificate. An actuator on a port of its own never asks for one.',
    { defaultText: 'as axoniq.axonserver.ssl.client-auth' }
  ),
  path(
    'server.ssl.trust-certificate',
    null,
    'Certificate authorities (PEM) whose certificates are accepted from HTTP clients.',
    { defaultText: 'as axoniq.axonserver.ssl.trust-manager-file' }
  ),
  list('server.ssl.enabled-protocols', null, 'TLS versions of HTTPS: TLSv1.2, TLSv1.3.', {
    defaultText: 'both'
  }),
  text(
    'server.ssl.protocol',
    'TLS',
    'TLSv1.3 allows only that version for HTTPS, unless server.ssl.enabled-protocols is set.'
  ),
  list('server.ssl.ciphers', null, 'Cipher suites of HTTPS, by their IANA or OpenSSL names.', {
    defaultText: 'those of Node.js'
  }),
  flag('server.ssl.enabled', null, 'HTTPS on the HTTP port.', {
    defaultText: 'true if a key store or certificate is set'
  })
])

export const ACCESS_CONTROL_PROPERTIES = group('Access control', 'axoniq.axonserver.accesscontrol', [
  flag('.enabled', false, 'Ask for a token (gRPC, REST) or a login (dashboard).'),
  duration(
    '.cache-ttl',
    '30s',
    'How long a correct password, or the answer of an authenticator, is remembered before it is checked again. Tokens of applications are checked at every call.'
  ),
  text('.token', null, 'Token of client applications.', { ...SECRET, aliases: ['axoniq.axonserver.token'] }),
  text('.admin-token', null, 'Token with the role ADMIN, for the command line.', {
    ...SECRET,
    aliases: ['axoniq.axonserver.admin-token']
  }),
  text('.internal-token', null, 'Secret that the nodes of a cluster share.', SECRET),
  path('.systemtokenfile', null, 'File with the system token.', {
    defaultText: '.token in axoniq.axonserver.accesscontrol.token-dir, made at the first start'
  }),
  flag('.same-origin', false, 'Let the dashboard be framed by pages of the same origin only.')
])

const LDAP = { accepted: 'Users are kept by the server itself; there is no LDAP login.' }

export const LDAP_PROPERTIES = group('LDAP', 'axoniq.axonserver.enterprise.ldap', [
  flag(
    '.enabled',
    false,
    'Check dashboard users against LDAP. Without access control, true stops the start.',
    LDAP
  ),
  text('.server-name', 'localhost', 'Host of the LDAP server.', LDAP),
  int('.server-port', 389, 'Port of the LDAP server.', LDAP),
  text('.server-url', null, 'Address of the LDAP server, instead of host and port.', LDAP),
  text('.initial-bind-user-dn', null, 'Name for the first bind.', LDAP),
  text('.initial-bind-password', null, 'Password for the first bind.', { ...LDAP, ...SECRET }),
  text('.search-base', null, 'Where users are searched.', LDAP),
  text('.search-filter', null, 'Filter that finds a user.', LDAP),
  text('.group-base', null, 'Where groups are searched.', LDAP),
  text('.group-filter', null, 'Filter that finds the groups of a user.', LDAP),
  text('.roles.<group>', null, 'Roles of the members of a group, as ROLE@context.', LDAP),
  flag('.active-directory', false, 'The server is an Active Directory.', LDAP),
  text('.ad-domain', null, 'Active Directory domain.', LDAP),
  flag('.using-pooled-queries', true, 'Reuse LDAP connections.', LDAP),
  flag('.allowing-referrals', true, 'Follow LDAP referrals.', LDAP),
  path('.trust-manager-file', null, 'Certificate authorities (PEM) of the LDAP server.', LDAP)
])

const OAUTH = { accepted: 'Users are kept by the server itself; there is no OAuth2 login.' }
const REGISTRATION = 'spring.security.oauth2.client.registration.<google|oidcclient>'

export const OAUTH_PROPERTIES = group('OAuth2', 'axoniq.axonserver.enterprise.oauth2', [
  flag(
    '.enabled',
    false,
    'Log dashboard users in through another provider. Without access control, true stops the start.',
    OAUTH
  ),
  choice('.mode', ['google', 'oidc'], null, 'Kind of provider.', OAUTH),
  text('.authorization-uri', '/oauth2/authorization', 'Path that starts such a login.', OAUTH),
  text('.username-map.<provider>', null, 'Claim that holds the user name.', OAUTH),
  text('.request-params.<name>', null, 'Further parameters of the redirect to the provider.', OAUTH),
  flag('.force-oidc-logout', false, 'End the session at the provider too.', OAUTH),
  text(`${REGISTRATION}.client-id`, null, 'Client id at the provider.', OAUTH),
  text(`${REGISTRATION}.client-secret`, null, 'Client secret at the provider.', { ...OAUTH, ...SECRET }),
  text(`${REGISTRATION}.client-name`, null, 'Client name at the provider.', OAUTH),
  text(`${REGISTRATION}.provider`, null, 'Key of the provider.', OAUTH),
  list(`${REGISTRATION}.scope`, null, 'Scopes to ask for.', OAUTH),
  text('spring.security.oauth2.client.provider.keycloak.issuer-uri', null, 'Address of the realm.', OAUTH)
])
