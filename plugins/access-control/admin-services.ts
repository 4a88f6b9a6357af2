import {
  type AccessAdministration,
  type ApplicationRecord,
  findApplication,
  mergeGrants,
  requireRemainingAdministrator
} from '../../src/access/index.js'
import {
  ApplicationId,
  ApplicationOverview,
  ApplicationRequest,
  CreateOrUpdateUserRequest,
  DeleteUserRequest,
  Token,
  UserOverview
} from '../../src/wire/generated/admin.js'
import { type GrpcService, listStreamMethod, unaryMethod } from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, type Operation } from '../../src/wire/index.js'

const APPLICATIONS = '/io.axoniq.axonserver.grpc.admin.ApplicationAdminService'

const USERS = '/io.axoniq.axonserver.grpc.admin.UserAdminService'

/** Implements `io.axoniq.axonserver.grpc.admin.ApplicationAdminService`, which manages applications and their tokens. */
export function applicationAdminService(access: AccessAdministration): GrpcService {
  return {
    methods: [
      unaryMethod(
        `${APPLICATIONS}/CreateOrUpdateApplication`,
        async (request, { rights }) => {
          const { applicationName, description, token, rolesPerContext, metaData } = decodeMessage(
            ApplicationRequest,
            request
          )
          const application = {
            name: applicationName,
            description,
            token,
            grants: mergeGrants(rolesPerContext),
            metaData
          }
          requireRemainingAdministrator(access.state, rights.identity, application)
          const created = await access.saveApplication(application)
          return encodeMessage(Token, { token: created })
        },
        methodOptions('CREATE_APP')
      ),
      unaryMethod(
        `${APPLICATIONS}/RefreshToken`,
        async request => encodeMessage(Token, { token: await access.renewToken(nameIn(request)) }),
        methodOptions('RENEW_APP_TOKEN')
      ),
      listStreamMethod(
        `${APPLICATIONS}/DeleteApplication`,
        async (request, { rights }) => {
          const name = nameIn(request)
          requireRemainingAdministrator(access.state, rights.identity, { name })
          await access.deleteApplication(name)
          return []
        },
        methodOptions('DELETE_APP')
      ),
      unaryMethod(
        `${APPLICATIONS}/GetApplication`,
        request => overview(findApplication(access.state, nameIn(request))),
        methodOptions('LIST_APPS')
      ),
      listStreamMethod(
        `${APPLICATIONS}/GetApplications`,
        async () => access.state.applications.map(overview),
        methodOptions('LIST_APPS')
      )
    ]
  }
}

function methodOptions(operation: Operation) {
  return { anyContext: true, operation }
}

function nameIn(request: Buffer): string {
  return decodeMessage(ApplicationId, request).applicationName
}

function overview({ name, description, grants, metaData }: ApplicationRecord): Buffer {
  return encodeMessage(ApplicationOverview, {
    applicationName: name,
    description,
    rolesPerContext: grants.map(({ context, roles }) => ({ context, roles: [...roles] })),
    metaData: { ...metaData }
  })
}

/** Implements `io.axoniq.axonserver.grpc.admin.UserAdminService`, which manages users and their roles. */
export function userAdminService(access: AccessAdministration): GrpcService {
  return {
    methods: [
      listStreamMethod(
        `${USERS}/CreateOrUpdateUser`,
        async request => {
          const { userName, password, userRoles } = decodeMessage(CreateOrUpdateUserRequest, request)
          const grants = mergeGrants(userRoles.map(({ role, context }) => ({ context, roles: [role] })))
          await access.saveUser({ name: userName, password, grants })
          return []
        },
        methodOptions('MERGE_USER')
      ),
      listStreamMethod(
        `${USERS}/DeleteUser`,
        async request => {
          await access.deleteUser(decodeMessage(DeleteUserRequest, request).userName)
          return []
        },
        methodOptions('DELETE_USER')
      ),
      listStreamMethod(
        `${USERS}/GetUsers`,
        async () =>
          access.state.users.map(({ name, password, grants }) =>
            encodeMessage(UserOverview, {
              userName: name,
              enabled: password !== undefined,
              userRoles: grants.flatMap(({ context, roles }) => roles.map(role => ({ role, context })))
            })
          ),
        methodOptions('LIST_USERS')
      )
    ]
  }
}
