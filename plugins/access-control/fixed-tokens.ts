import {
  type AuthenticationRequest,
  type Authenticator,
  hashToken,
  type Principal,
  systemTokenFile
} from '../../src/access/index.js'
import type { Logger, Settings } from '../../src/kernel/index.js'
import { ROLES } from '../../src/wire/index.js'
import { readSystemToken } from './system-token.js'

const PREFIX = 'axoniq.axonserver.accesscontrol'
const CHARACTERS_MIN = 16

/** Authenticates the system token and the tokens in this node's properties, for installations that do not register applications. */
export class FixedTokens implements Authenticator {
  readonly name = 'fixed-tokens'
  /** This authenticator runs first, so the others never see these tokens. The tokens also work while another authenticator is down. */
  readonly order = Number.MIN_SAFE_INTEGER
  readonly #byHash = new Map<string, Principal>()

  authenticate({ token }: AuthenticationRequest): Principal | undefined {
    return token ? this.#byHash.get(hashToken(token)) : undefined
  }

  /** Reads the configured tokens and the system token. Generates the system token if its default file does not exist. */
  async load(settings: Settings, log: Logger): Promise<void> {
    this.#readProperties(settings, log)
    const isConfigured = settings.string(`${PREFIX}.systemtokenfile`) !== undefined
    const text = await readSystemToken(systemTokenFile(settings), isConfigured, log)
    this.#byHash.set(hashToken(text), { name: 'system', roles: ROLES })
  }

  #readProperties(settings: Settings, log: Logger): void {
    const token = settings.string(`${PREFIX}.token`)
    const adminToken = settings.string(`${PREFIX}.admin-token`)
    if ((token === undefined) !== (adminToken === undefined))
      log.warn(
        `${PREFIX}.${token === undefined ? 'token' : 'admin-token'} is not set: ${token === undefined ? 'clients' : 'administrators'} need an application token or the system token`
      )
    const used = [
      { name: 'User', text: token, roles: ['USE_CONTEXT'] },
      { name: 'Admin', text: adminToken, roles: ROLES }
    ]
    for (const { text, ...principal } of used) {
      if (text === undefined) continue
      if (text.length < CHARACTERS_MIN)
        log.warn(
          `the ${principal.name} token is shorter than ${CHARACTERS_MIN} characters and could be guessed: use a longer one`
        )
      this.#byHash.set(hashToken(text), principal)
    }
  }
}
