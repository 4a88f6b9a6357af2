import {
  type AccessAdministration,
  type ApplicationRecord,
  findApplication,
  formatGrants,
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
import {
  type AuditTable,
  type GrpcService,
  listStreamMethod,
  unaryMethod,
  withAudit
} from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, type Operation } from '../../src/wire/index.js'

const APPLICATIONS = '/io.axoniq.axonserver.grpc.admin.ApplicationAdminService'

const USERS = '/io.axoniq.axonserver.grpc.admin.UserAdminService'

const AUDIT: AuditTable = {
  CreateOrUpdateApplication(request) {
    const { applicationName, token, rolesPerContext } = decodeMessage(ApplicationRequest, request)
    return {
      application: applicationName,
      roles: formatGrants(mergeGrants(rolesPerContext)),
      setsToken: token !== ''
    }
  },
  RefreshToken: request => ({ application: nameIn(request) }),
  DeleteApplication: request => ({ application: nameIn(request) }),
  CreateOrUpdateUser(request) {
    const { name, password, grants } = userIn(request)
    return { user: name, roles: formatGrants(grants), setsPassword: password !== '' }
  },
  DeleteUser: request => ({ user: decodeMessage(DeleteUserRequest, request).userName })
}

/** Implements `io.axoniq.axonserver.grpc.admin.ApplicationAdminService`, which manages applications and their tokens. */
export function applicationAdminService(access: AccessAdministration): GrpcService {
  return {
    methods: withAudit(AUDIT, [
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
    ])
  }
}

function methodOptions(operation: Operation) {
  return { anyContext: true, operation }
}

function nameIn(request: Buffer): string {
  return decodeMessage(ApplicationId, request).applicationName
}

function userIn(request: Buffer) {
  const { userName, password, userRoles } = decodeMessage(CreateOrUpdateUserRequest, request)
  const grants = mergeGrants(userRoles.map(({ role, context }) => ({ context, roles: [role] })))
  return { name: userName, password, grants }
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
    methods: withAudit(AUDIT, [
      listStreamMethod(
        `${USERS}/CreateOrUpdateUser`,
        async request => {
          await access.saveUser(userIn(request))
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
    ])
  }
}
