import {
  ContextHeader,
  defineRoute,
  type HttpRoute,
  type Infer,
  type PluginActivation,
  type PluginActivations,
  type PluginStates,
  ServerError,
  Type
} from '../../src/plugin-api.js'
import { HEADER, parseHeader } from './master-secrets.js'
import { parseRotation, ROTATION, type Rotation } from './rotation.js'

export interface RouteDeps {
  readonly states: PluginStates
  readonly activations: () => PluginActivations
}

const Status = Type.Object({
  phase: Type.StringEnum(['none', 'not-started', 'rewrapping', 'done'], {
    description:
      '`none` means that there is no former secret. With `done`, no key needs one. /v1/erasures then shows which copies still do.',
    examples: ['done']
  }),
  rewrappedKeys: Type.Integer({ examples: [1200] }),
  nodes: Type.Array(Type.Object({ node: Type.String(), reason: Type.String() }), {
    description: 'The members that are not known to have the new secret',
    examples: [[]]
  }),
  contexts: Type.Array(Type.Object({ context: Type.String(), reason: Type.String() }), {
    description: 'The contexts that need a former secret of this one, or may need it',
    examples: [[]]
  })
})

const COMMON = {
  path: '/v1/encryption/rotation',
  group: 'Plugins',
  anyContext: true,
  headers: ContextHeader,
  responses: { 200: { description: 'What still needs a former secret', schema: Status } }
} as const

/** Returns the routes behind `myelin rotate-secret`. */
export function rotationRoutes(deps: RouteDeps): HttpRoute[] {
  return [
    defineRoute({
      ...COMMON,
      method: 'GET',
      operation: 'GET_PLUGIN_CONFIGURATION',
      summary: 'Check what still needs a former master secret',
      errors: ['AXONIQ-1302', 'AXONIQ-1400'],
      handle: async ({ context }) => ({ json: await check(deps, context) })
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      operation: 'CONFIGURE_PLUGIN',
      summary: 'Start rewrapping the keys with the configured master secret',
      details: "The context's leader does the work in the background. The request can safely be repeated.",
      errors: ['AXONIQ-1302', 'AXONIQ-1400', 'AXONIQ-2311', 'AXONIQ-2701', 'AXONIQ-10003'],
      async handle({ context, rights }) {
        await start(deps, context, rights.identity.name)
        return { json: await check(deps, context) }
      }
    })
  ]
}

/** Refuses a secret that differs between the members, because all but the leader would stop serving the context. */
async function start(deps: RouteDeps, context: string, requester: string): Promise<void> {
  const { state, stored, rotation, target, former, nodes, isDisputed } = await survey(deps, context)
  const refusal = (reason: string) =>
    new ServerError('AXONIQ-2701', `The master secret of context ${context} was not rotated: ${reason}`)
  if (target === undefined || isDisputed)
    throw refusal(
      nodes.map(({ node, reason }) => `on ${node}, ${reason}`).join('; ') ||
        'the plugin encryption is not active'
    )
  if (rotation !== undefined) return
  if (former.length === 0 && parseRotation(stored)?.phase !== 'rewrapping')
    throw refusal(
      'configure the new secret as key, and the old one in former-keys. See docs/how-to/rotate-the-master-secret.md'
    )
  const started: Rotation = { target, former, requester, phase: 'rewrapping', rewrappedKeys: 0 }
  const expected = new Map([[ROTATION, stored]])
  if (!(await state.put(new Map([[ROTATION, JSON.stringify(started)]]), { expected })))
    throw refusal('another rotation is in progress. Try again')
}

async function check(deps: RouteDeps, context: string): Promise<Infer<typeof Status>> {
  const { rotation, former, nodes } = await survey(deps, context)
  const uses = (former.length === 0 ? [] : deps.activations().of('encryption')).map(async activation => {
    const reason = await findUse(deps, activation, former)
    return reason === undefined ? [] : { context: activation.context, reason }
  })
  return {
    phase: rotation?.phase ?? (former.length === 0 ? 'none' : 'not-started'),
    rewrappedKeys: rotation?.rewrappedKeys ?? 0,
    nodes,
    contexts: (await Promise.all(uses)).flat()
  }
}

/** Compares the secrets of a context's members. `rotation` is the stored one, unless another secret has been configured since. */
async function survey({ states, activations }: RouteDeps, context: string) {
  const state = states.open('encryption', context)
  const [stored] = await state.get([ROTATION], { linearizable: true })
  const members =
    activations()
      .of('encryption')
      .find(one => one.context === context)?.members ?? []
  const held = members.map(fingerprintsOf)
  const keys = held.flatMap(fingerprints => fingerprints.slice(0, 1))
  const newest = parseRotation(stored)
  const rotation = newest && (keys.length === 0 || keys.includes(newest.target)) ? newest : undefined
  const holders = (key: string) => members.filter((_, i) => held[i]![0] === key).map(({ node }) => node)
  const target = rotation?.target ?? keys.sort((a, b) => holders(b).length - holders(a).length)[0]
  const former = [...new Set([...(rotation?.former ?? []), ...held.flatMap(one => one.slice(1))])].filter(
    one => one !== target
  )
  const nodes = members.flatMap(({ node, note, problem }, i) => {
    if (note === undefined) return { node, reason: problem ?? 'it runs an older version of Myelin' }
    return held[i]![0] === target
      ? []
      : { node, reason: `the master secret differs from the one on ${holders(target!).join(', ')}` }
  })
  return { state, stored, rotation, target, former, nodes, isDisputed: new Set(keys).size > 1 }
}

/** Returns why a context needs one of these secrets, if it does. Where the plugin runs, the configuration has all that the keys need. */
async function findUse(
  { states }: RouteDeps,
  { context, members }: PluginActivation,
  secrets: readonly string[]
) {
  const held = members.map(fingerprintsOf)
  if (held.some(([key]) => secrets.includes(key!))) return 'it is its master secret'
  if (held.flat().some(one => secrets.includes(one))) return 'it is listed in former-keys'
  if (held.flat().length > 0) return undefined
  const hasKeys = await states
    .open('encryption', context)
    .get([HEADER], { linearizable: true })
    .then(
      ([header]) => parseHeader(header).checks.length > 0,
      () => true
    )
  return hasKeys ? 'no node runs the plugin, so the secret of its keys is unknown' : undefined
}

/** Returns the fingerprints of a member's secrets, starting with the current one. Each activation publishes them. */
function fingerprintsOf({ note }: PluginActivation['members'][number]): string[] {
  return note?.split(' ') ?? []
}
