import { ContextName, Properties, StringMap } from './common.js'
import type { Infer, RequestBody } from './infer.js'
import * as Type from './type.js'

const Name = Type.String({ minLength: 1 })
const Roles = Type.Array(Type.String({ examples: ['USE_CONTEXT'] }))

export const TokenExpires = Type.String({
  description:
    'When the token expires: after a duration, at an ISO 8601 time, or `never`. By default, an unchanged token keeps its expiry, and a new one gets the lifetime of the old one.',
  examples: ['90d']
})

export const ApplicationJson = Type.Object({
  name: Type.String({ examples: ['shop'] }),
  description: Type.Nullable(Type.String({ examples: ['The web shop'] })),
  tokenPrefix: Type.String({ examples: ['4e3b'] }),
  expiresAtMs: Type.Optional(Type.Int64({ description: 'Absent if the token does not expire' })),
  lastUsedAtMs: Type.Optional(
    Type.Int64({ description: 'When the token was last used on any node, to within an hour' })
  ),
  unusedSinceMs: Type.Optional(
    Type.Int64({
      description:
        'Instead of `lastUsedAtMs`: no use is known, and the cluster has tracked the token since this time'
    })
  ),
  roles: Type.Array(Type.Object({ context: ContextName, roles: Roles })),
  metaData: StringMap
})
export type ApplicationJson = Infer<typeof ApplicationJson>

export const SaveApplicationBody = Type.Object(
  {
    name: Name,
    roles: Type.Array(Type.Object({ context: Name, roles: Type.Optional(Roles) })),
    description: Type.Optional(Type.String()),
    token: Type.Optional(Type.String({ description: 'At least 16 characters. Generated if omitted.' })),
    expires: Type.Optional(TokenExpires),
    metaData: Type.Optional(Properties)
  },
  {
    description: 'The context `*` stands for all contexts',
    examples: [{ name: 'shop', roles: [{ context: 'default', roles: ['USE_CONTEXT'] }] }]
  }
)
export type SaveApplicationBody = RequestBody<typeof SaveApplicationBody>

export const UserJson = Type.Object({
  userName: Type.String({ examples: ['operator'] }),
  password: Type.Null(),
  roles: Type.Array(Type.String({ examples: ['ADMIN@_admin'] }))
})
export type UserJson = Infer<typeof UserJson>

export const SaveUserBody = Type.Object(
  { userName: Name, password: Type.Optional(Type.String()), roles: Type.Optional(Roles) },
  {
    description:
      'If the password is omitted, it stays unchanged. A role without `@` applies to all contexts.',
    examples: [{ userName: 'operator', roles: ['MONITOR@default'] }]
  }
)
export type SaveUserBody = RequestBody<typeof SaveUserBody>
