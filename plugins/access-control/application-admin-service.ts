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
  Token
} from '../../src/wire/generated/admin.js'
import { type GrpcService, listStreamMethod, unaryMethod } from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, type Operation } from '../../src/wire/index.js'

const SERVICE = '/io.axoniq.axonserver.grpc.admin.ApplicationAdminService'

/** Implements `io.axoniq.axonserver.grpc.admin.ApplicationAdminService`, which manages applications and their tokens. */
export function applicationAdminService(access: AccessAdministration): GrpcService {
  return {
    methods: [
      unaryMethod(
        `${SERVICE}/CreateOrUpdateApplication`,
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
        `${SERVICE}/RefreshToken`,
        async request => encodeMessage(Token, { token: await access.renewToken(nameIn(request)) }),
        methodOptions('RENEW_APP_TOKEN')
      ),
      listStreamMethod(
        `${SERVICE}/DeleteApplication`,
        async (request, { rights }) => {
          const name = nameIn(request)
          requireRemainingAdministrator(access.state, rights.identity, { name })
          await access.deleteApplication(name)
          return []
        },
        methodOptions('DELETE_APP')
      ),
      unaryMethod(
        `${SERVICE}/GetApplication`,
        request => overview(findApplication(access.state, nameIn(request))),
        methodOptions('LIST_APPS')
      ),
      listStreamMethod(
        `${SERVICE}/GetApplications`,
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
