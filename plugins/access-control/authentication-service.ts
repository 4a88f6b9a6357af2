import { type AccessControl, hashToken } from '../../src/access/index.js'
import type { Settings } from '../../src/kernel/index.js'
import {
  ApplicationRoles,
  AuthenticateUserRequest,
  type ContextRole,
  Token,
  UserRoles
} from '../../src/wire/generated/admin.js'
import { type GrpcService, unaryMethod } from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, type Identity, ServerError } from '../../src/wire/index.js'

const SERVICE = '/io.axoniq.axonserver.grpc.admin.AuthenticationService'
const FOR_ADMINISTRATORS = { anyContext: true, operation: 'ADMINISTER_NODE', audit: false } as const

/** The responses that clients expect when they verify the configured `admin-token` or `token`. Neither has registered roles. */
const CONFIGURED = [
  ['admin-token', { applicationName: 'Admin', applicationRole: [{ role: 'ADMIN', context: 'default' }] }],
  ['token', { applicationName: 'User', applicationRole: [] }]
] as const satisfies readonly [string, ApplicationRoles][]

/**
 * Implements `AuthenticationService`, which lets other programs verify passwords and tokens even while access control is disabled. Failed
 * attempts are throttled like logins.
 */
export function authenticationService(control: AccessControl, settings: Settings): GrpcService {
  const rolesOf = (identity: Identity): ContextRole[] =>
    (control.grantsOf(identity) ?? []).flatMap(({ context, roles }) => roles.map(role => ({ role, context })))
  return {
    methods: [
      unaryMethod(
        `${SERVICE}/AuthenticateUser`,
        async (request, { peer }) => {
          const { userName, password } = decodeMessage(AuthenticateUserRequest, request)
          const user = await control.login(userName, password, addressOf(peer))
          return encodeMessage(UserRoles, { userName: user.name, userRoles: rolesOf(user) })
        },
        FOR_ADMINISTRATORS
      ),
      unaryMethod(
        `${SERVICE}/AuthenticateToken`,
        async (request, { peer }) => {
          const { token } = decodeMessage(Token, request)
          if (token === '') throw new ServerError('AXONIQ-1001', 'The token to verify is empty')
          for (const [property, response] of CONFIGURED) {
            const configured = settings.string(`axoniq.axonserver.accesscontrol.${property}`) ?? ''
            if (hashToken(configured) === hashToken(token)) return encodeMessage(ApplicationRoles, response)
          }
          const application = await control.identify({ token, from: addressOf(peer) })
          return encodeMessage(ApplicationRoles, {
            applicationName: application.name,
            applicationRole: rolesOf(application)
          })
        },
        FOR_ADMINISTRATORS
      )
    ]
  }
}

/** Strips the port, so that reconnecting does not reset the count of failed attempts. */
function addressOf(peer: string): string {
  return peer.replace(/:\d+$/, '')
}
