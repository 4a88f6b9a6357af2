import { choice, duration, flag, group, int, list, path, text } from '../property.js'

const SECRET = { sensitive: true }

export const TLS_PROPERTIES = group('TLS', 'axoniq.axonserver.ssl', [
  flag('.enabled', false, 'Enable TLS on both gRPC ports (the client port and the internal port).'),
  path('.cert-chain-file', null, 'Certificate chain (PEM) for the gRPC ports.'),
  path('.private-key-file', null, 'Private key (PEM, PKCS#8) for the gRPC ports.'),
  path('.internal-cert-chain-file', null, 'Separate certificate chain (PEM) for the internal port.', {
    inherits: '.cert-chain-file'
  }),
  path('.internal-private-key-file', null, 'Separate private key (PEM, PKCS#8) for the internal port.', {
    inherits: '.private-key-file'
  }),
  path(
    '.internal-trust-manager-file',
    null,
    "CA certificates (PEM) that nodes use to verify each other's certificates.",
    {
      defaultText: 'the CAs that Node.js trusts'
    }
  ),
  choice(
    '.client-auth',
    ['none', 'optional', 'require'],
    'none',
    'Whether gRPC clients must present a certificate (mutual TLS, or mTLS).'
  ),
  path('.trust-manager-file', null, 'CA certificates (PEM) used to verify client certificates.'),
  choice(
    '.internal-client-auth',
    ['none', 'require'],
    'none',
    'Whether a node must present a certificate when it connects to another node (mTLS between nodes).'
  ),
  choice(
    '.client-cert-principal',
    ['cn', 'san-uri', 'off'],
    'off',
    'Field of the client certificate that identifies the application when a call has no access token.'
  ),
  list(
    '.enabled-protocols',
    null,
    'TLS versions for both gRPC ports: `TLSv1.2`, `TLSv1.3` or both. Connections between nodes use the newest.',
    { defaultText: 'both', aliases: ['.protocols'] }
  ),
  list('.ciphers', null, 'Cipher suites for both gRPC ports, as IANA or OpenSSL names.', {
    defaultText: 'the Node.js defaults',
    aliases: ['.cipher-suites']
  }),
  flag('security.require-ssl', false, 'Serve only HTTPS on the HTTP port.'),
  text('server.ssl.key-store-type', null, 'Type of the HTTPS key store. Only `PKCS12` is supported.'),
  path(
    'server.ssl.key-store',
    null,
    'Key store with the private key and certificate for the HTTP port. Setting it enables HTTPS.'
  ),
  text('server.ssl.key-store-password', null, 'Password for the key store.', SECRET),
  text('server.ssl.key-alias', null, 'Alias of the key to use from the key store.'),
  path(
    'server.ssl.certificate',
    null,
    'Certificate chain (PEM) for the HTTP port, as an alternative to a key store.'
  ),
  path('server.ssl.certificate-private-key', null, 'Private key (PEM) for the HTTP port.'),
  choice(
    'server.ssl.client-auth',
    ['none', 'want', 'need'],
    null,
    'Whether HTTP clients must present a certificate. A separate actuator port never requests one.',
    { defaultText: 'follows `axoniq.axonserver.ssl.client-auth`' }
  ),
  path(
    'server.ssl.trust-certificate',
    null,
    'CA certificates (PEM) used to verify the certificates of HTTP clients.',
    { defaultText: 'the value of `axoniq.axonserver.ssl.trust-manager-file`' }
  ),
  list('server.ssl.enabled-protocols', null, 'TLS versions for HTTPS: `TLSv1.2`, `TLSv1.3` or both.', {
    defaultText: 'both'
  }),
  text(
    'server.ssl.protocol',
    'TLS',
    'Set to `TLSv1.3` to allow only that version for HTTPS. Ignored if `server.ssl.enabled-protocols` is set.'
  ),
  list('server.ssl.ciphers', null, 'Cipher suites for HTTPS, as IANA or OpenSSL names.', {
    defaultText: 'the Node.js defaults'
  }),
  flag('server.ssl.enabled', null, 'Enable HTTPS on the HTTP port.', {
    defaultText: '`true` if a key store or certificate is set'
  })
])

export const ACCESS_CONTROL_PROPERTIES = group('Access control', 'axoniq.axonserver.accesscontrol', [
  flag(
    '.enabled',
    false,
    'Enable access control, which requires an access token (gRPC, REST) or a login (dashboard).'
  ),
  duration(
    '.cache-ttl',
    '30s',
    'How long to cache successful password checks and the results of authenticator plugins. Application tokens are checked on every call.'
  ),
  text('.token', null, 'Access token shared by client applications.', {
    ...SECRET,
    aliases: ['axoniq.axonserver.token']
  }),
  text('.admin-token', null, 'Access token with the `ADMIN` role, for the command line.', {
    ...SECRET,
    aliases: ['axoniq.axonserver.admin-token']
  }),
  text(
    '.internal-token',
    null,
    'Shared secret with which the nodes of a cluster authenticate each other.',
    SECRET
  ),
  path('.systemtokenfile', null, 'File that contains the system token.', {
    defaultText: '`.token` in `axoniq.axonserver.accesscontrol.token-dir`, generated on first startup'
  }),
  text(
    'axoniq.axonserver.enterprise.oauth2.authorization-uri',
    '/oauth2/authorization',
    'URL path that starts an OAuth2 login.',
    {
      noEffect: 'A login through an identity provider always starts at `/oauth2/authorization`.'
    }
  ),
  flag('.same-origin', false, 'Allow pages of the same origin to show the dashboard in a frame.', {
    noEffect: 'The dashboard can never be shown in a frame.'
  })
])

const LDAP = { noEffect: 'Myelin manages users itself and does not support LDAP.' }

export const LDAP_PROPERTIES = group('LDAP', 'axoniq.axonserver.enterprise.ldap', [
  flag(
    '.enabled',
    false,
    'Authenticate dashboard users against LDAP. The server refuses to start if this is `true` and access control is disabled.',
    LDAP
  ),
  text('.server-name', 'localhost', 'Host of the LDAP server.', LDAP),
  int('.server-port', 389, 'Port of the LDAP server.', LDAP),
  text('.server-url', null, 'URL of the LDAP server, as an alternative to host and port.', LDAP),
  text('.initial-bind-user-dn', null, 'Distinguished name for the initial bind.', LDAP),
  text('.initial-bind-password', null, 'Password for the initial bind.', { ...LDAP, ...SECRET }),
  text('.search-base', null, 'Base DN for user searches.', LDAP),
  text('.search-filter', null, 'Filter for user searches.', LDAP),
  text('.group-base', null, 'Base DN for group searches.', LDAP),
  text('.group-filter', null, 'Filter that selects the groups of a user.', LDAP),
  text('.roles.<group>', null, 'Roles granted to the members of a group, as `ROLE@context`.', LDAP),
  flag('.active-directory', false, 'Whether the LDAP server is Active Directory.', LDAP),
  text('.ad-domain', null, 'Active Directory domain.', LDAP),
  flag('.using-pooled-queries', true, 'Reuse LDAP connections.', LDAP),
  flag('.allowing-referrals', true, 'Follow LDAP referrals.', LDAP),
  path('.trust-manager-file', null, 'CA certificates (PEM) used to verify the LDAP server.', LDAP)
])
