import type { SaveApplicationBody } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'

const TOKEN_CHARACTERS_MIN = 16

export const registerApplication: AdminCommand = {
  name: 'register-application',
  group: 'Applications',
  summary: 'give an application a token and roles',
  description:
    'Prints the token, which is shown only once. For an existing application, the command changes description and roles, and the application keeps its token.',
  options: [
    { flags: '-a, --application <name>', description: 'its name', isRequired: true },
    {
      flags: '-r, --roles <list...>',
      description: 'ROLE for all contexts or ROLE@context, joined by commas',
      isRequired: true
    },
    { flags: '-d, --description <text>', description: 'for people' },
    {
      flags: '-T, --token <text>',
      description: `its token, with at least ${TOKEN_CHARACTERS_MIN} characters; default: a random one`
    },
    { flags: '-prop, --property <key=value...>', description: 'properties of the application' }
  ],
  example: 'register-application -a shop -r USE_CONTEXT@orders',
  run: async (given, call, warn) => {
    const token = given.text('token')
    if (token !== undefined && token.length < TOKEN_CHARACTERS_MIN) {
      warn(`A token has at least ${TOKEN_CHARACTERS_MIN} characters: nothing was changed`)
      return ''
    }
    const created = await call.change<SaveApplicationBody>('POST', '/v1/applications', {
      name: given.required('application'),
      description: given.text('description') ?? null,
      token: token ?? null,
      roles: rolesPerContext(given.list('roles')),
      metaData: given.map('property')
    })
    if (created === '') return 'The application keeps its token\n'
    return `AccessToken is: ${created}\nKeep it: it is shown this once\n`
  }
}

function rolesPerContext(texts: readonly string[]): { context: string; roles: string[] }[] {
  const byContext = new Map<string, string[]>()
  for (const text of texts) {
    const at = text.indexOf('@')
    const [role, context] = at < 0 ? [text, '*'] : [text.slice(0, at), text.slice(at + 1)]
    byContext.set(context, [...(byContext.get(context) ?? []), role])
  }
  return [...byContext].map(([context, roles]) => ({ context, roles }))
}
