import type { Test } from 'tap'
import { bearerAuthenticator } from '../../../../plugins/add-ons/oidc/bearer-tokens.js'
import { Issuer } from '../../../../plugins/add-ons/oidc/issuer.js'
import { readOptions } from '../../../../plugins/add-ons/oidc/options.js'
import { type Logger, ManualClock, silentLogger } from '../../../../src/kernel/index.js'
import type { Settings } from '../../../../src/plugin-api.js'
import { accessControl } from '../../../support/access-control.js'
import { createSettings } from '../../../support/declarations.js'
import type { IdentityProvider } from './identity-provider.js'

/** Assembles the plugin and the real access control in this process, with a clock that only the test advances. */
export function assemble(t: Test, provider: IdentityProvider, properties: Record<string, string> = {}) {
  const clock = new ManualClock(Date.now())
  const lines: string[] = []
  const record = (...values: unknown[]) => void lines.push(JSON.stringify(values))
  const log: Logger = { ...silentLogger, debug: record, info: record, warn: record }
  const options = readOptions(createSettings({ ...provider.properties(), ...properties }) as Settings)
  const issuer = new Issuer(options, clock, log)
  const authenticators = [bearerAuthenticator(options, issuer, clock, log)]
  const { gate } = accessControl({ shop: ['READ_EVENTS@own'] }, { clock, authenticators })
  issuer.start()
  t.teardown(() => issuer.stop())
  const identify = async (token: string) => gate.identify({ token, from: '10.0.0.1' })
  return { clock, lines, log, options, issuer, gate, identify }
}
