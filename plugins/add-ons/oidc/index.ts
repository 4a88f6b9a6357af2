import {
  Authenticator,
  Clock,
  contribute,
  definePlugin,
  HealthCheck,
  healthOf,
  Logger,
  LoginProvider,
  provide,
  Settings,
  token
} from '../../../src/plugin-api.js'
import { bearerAuthenticator } from './bearer-tokens.js'
import { Issuer } from './issuer.js'
import { codeFlow } from './login.js'
import { checkOptions, type OidcOptions, readOptions } from './options.js'
import PROPERTIES from './properties.js'

const Options = token<OidcOptions>('oidc/Options@1')
const SERVICES = { options: Options, issuer: Issuer, clock: Clock, log: Logger }

/** Authenticates applications and dashboard users through an OpenID Connect provider. */
export default definePlugin({
  name: 'oidc',
  version: '1.0.0',
  kernel: '*',
  owns: ['myelin.oidc.', 'axoniq.axonserver.enterprise.oauth2.', 'spring.security.oauth2.client.'],
  config: PROPERTIES,
  services: [
    provide(Options, Settings, readOptions),
    provide(
      Issuer,
      { options: Options, clock: Clock, log: Logger },
      ({ options, clock, log }) => new Issuer(options, clock, log)
    ),
    contribute(
      Authenticator,
      SERVICES,
      ({ options, issuer, clock, log }) =>
        options.audience.length > 0 && bearerAuthenticator(options, issuer, clock, log)
    ),
    contribute(
      LoginProvider,
      SERVICES,
      ({ options, issuer }) => options.login !== undefined && codeFlow(options.login, issuer)
    ),
    contribute(HealthCheck, Issuer, issuer => ({ name: 'oidc', check: () => healthOf(issuer.problems()) }))
  ],
  inject: Issuer,
  preflight: settings => void readOptions(settings),
  start: issuer => issuer.start(),
  stop: issuer => issuer.stop(),
  check: async settings => checkOptions(settings)
})
