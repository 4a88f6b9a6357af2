import { type AccessAdministration, mergeGrants } from '../../src/access/index.js'
import { CreateOrUpdateUserRequest, DeleteUserRequest, UserOverview } from '../../src/wire/generated/admin.js'
import { type GrpcService, listStreamMethod } from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'

const SERVICE = '/io.axoniq.axonserver.grpc.admin.UserAdminService'

/** Implements `io.axoniq.axonserver.grpc.admin.UserAdminService`, which manages users and their roles. */
export function userAdminService(access: AccessAdministration): GrpcService {
  return {
    methods: [
      listStreamMethod(
        `${SERVICE}/CreateOrUpdateUser`,
        async request => {
          const { userName, password, userRoles } = decodeMessage(CreateOrUpdateUserRequest, request)
          const grants = mergeGrants(userRoles.map(({ role, context }) => ({ context, roles: [role] })))
          await access.saveUser({ name: userName, password, grants })
          return []
        },
        { anyContext: true, operation: 'MERGE_USER' }
      ),
      listStreamMethod(
        `${SERVICE}/DeleteUser`,
        async request => {
          await access.deleteUser(decodeMessage(DeleteUserRequest, request).userName)
          return []
        },
        { anyContext: true, operation: 'DELETE_USER' }
      ),
      listStreamMethod(
        `${SERVICE}/GetUsers`,
        async () =>
          access.state.users.map(({ name, password, grants }) =>
            encodeMessage(UserOverview, {
              userName: name,
              enabled: password !== undefined,
              userRoles: grants.flatMap(({ context, roles }) => roles.map(role => ({ role, context })))
            })
          ),
        { anyContext: true, operation: 'LIST_USERS' }
      )
    ]
  }
}
