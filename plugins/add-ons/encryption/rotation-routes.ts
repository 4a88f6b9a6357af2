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
} from '../../../src/plugin-api.js'
import { HEADER, parseHeader } from './master-secrets.js'
import { parseRotation, ROTATION, type Rotation } from './rotation.js'

export interface RouteDeps {
  readonly states: PluginStates
  readonly activations: () => PluginActivations
}

const Status = Type.Object({
  phase: Type.StringEnum(['none', 'not-started', 'rewrapping', 'done'], {
    description:
      '`none` means that there is no former secret. With `done`, no key needs one. `myelin erasures` then shows which copies still do.',
    examples: ['done']
  }),
  secret: Type.Optional(Type.String({ description: 'The configured `key`', examples: ['secret:master-2'] })),
  rewrappedKeys: Type.Integer({ examples: [1200] }),
  nodes: Type.Array(Type.Object({ node: Type.String(), reason: Type.String() }), {
    description: 'The members that are not known to have the new secret',
    examples: [[]]
  }),
  contexts: Type.Array(Type.Object({ context: Type.String(), reason: Type.String() }), {
    description: 'The contexts that need a former secret of this one, or may need it',
    examples: [[]]
  }),
  rotatedContexts: Type.Array(Type.String(), {
    description:
      'The contexts that have been rotated from such a secret. Their earlier copies still need it.',
    examples: [['default']]
  })
})

const COMMON = {
  path: '/internal/encryption/rotation',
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
      audit: ({ context }) => ({ context }),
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

/**
 * Refuses a secret that differs between the members, because all but the leader would stop serving the context. Also refuses one that a
 * member has only in memory, because the keys would be lost at the next restart.
 */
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
  const { secret, rotation, former, nodes } = await survey(deps, context)
  const activations = former.length === 0 ? [] : deps.activations().of('encryption')
  const uses = await Promise.all(activations.map(activation => findUse(deps, activation, former)))
  return {
    phase: rotation?.phase ?? (former.length === 0 ? 'none' : 'not-started'),
    ...(secret && { secret }),
    rewrappedKeys: rotation?.rewrappedKeys ?? 0,
    nodes,
    contexts: uses.flatMap(({ context, reason }) => (reason === undefined ? [] : { context, reason })),
    rotatedContexts: uses.filter(({ isRotated }) => isRotated).map(({ context }) => context)
  }
}

/** Compares the secrets of a context's members. `rotation` is the stored one, unless another secret has been configured since. */
async function survey({ states, activations }: RouteDeps, context: string) {
  const state = states.open('encryption', context)
  const [stored] = await state.get([ROTATION], { linearizable: true })
  const activation = activations()
    .of('encryption')
    .find(one => one.context === context)
  const members = activation?.members ?? []
  const secret = activation?.config.key
  const changed = await Promise.all(
    members.map(({ node, note }) =>
      note === undefined
        ? []
        : activations()
            .changedSecrets('encryption', context, node)
            .catch(() => undefined)
    )
  )
  const isOverwritten = changed.map(references => references?.some(one => one === secret))
  const held = members.map(fingerprintsOf)
  const keys = held.flatMap(fingerprints => fingerprints.slice(0, 1))
  const newest = parseRotation(stored)
  const rotation = newest && (keys.length === 0 || keys.includes(newest.target)) ? newest : undefined
  const holders = (key: string) => members.filter((_, i) => held[i]![0] === key).map(({ node }) => node)
  const target = rotation?.target ?? keys.sort((a, b) => holders(b).length - holders(a).length)[0]
  const former = [...new Set([...(newest?.former ?? []), ...held.flatMap(one => one.slice(1))])].filter(
    one => one !== target
  )
  const nodes = members.flatMap(({ node, note, problem }, i) => {
    if (note === undefined) return { node, reason: problem ?? 'it has not reported its secrets yet' }
    if (changed[i] === undefined) return { node, reason: 'it does not respond' }
    if (isOverwritten[i])
      return {
        node,
        reason: `the file of ${secret} has changed since the node read it. Put the earlier content back. Only if that was wrong, restart the node instead`
      }
    return held[i]![0] === target
      ? []
      : { node, reason: `the master secret differs from the one on ${holders(target!).join(', ')}` }
  })
  const isDisputed = new Set(keys).size > 1 || isOverwritten.includes(true)
  return { state, stored, secret, rotation, target, former, nodes, isDisputed }
}

/** Returns why a context needs one of these secrets, if it does, and whether it has finished a rotation from one. */
async function findUse(
  { states }: RouteDeps,
  { context, members }: PluginActivation,
  secrets: readonly string[]
): Promise<{ context: string; reason?: string; isRotated?: boolean }> {
  const isWanted = (fingerprint: string | undefined) => secrets.includes(fingerprint!)
  const held = members.map(fingerprintsOf)
  if (held.some(([key]) => isWanted(key))) return { context, reason: 'it is its master secret' }
  const values = await states
    .open('encryption', context)
    .get([HEADER, ROTATION], { linearizable: true })
    .catch(() => undefined)
  if (values === undefined) return { context, reason: 'it has no leader that responds' }
  const [header, stored] = values
  const rotation = parseRotation(stored)
  const use = { context, isRotated: rotation?.former.some(isWanted) === true }
  if (use.isRotated && rotation?.phase !== 'done') return { context, reason: 'its rotation has not finished' }
  if (held.flat().some(isWanted)) return { ...use, reason: 'it is listed in former-keys' }
  // Where the plugin runs, the configuration has all that the keys need.
  if (held.flat().length > 0 || parseHeader(header).checks.length === 0) return use
  return { ...use, reason: 'no node runs the plugin, so the secret of its keys is unknown' }
}

/** Returns the fingerprints of a member's secrets, starting with the current one. Each activation publishes them. */
function fingerprintsOf({ note }: PluginActivation['members'][number]): string[] {
  return note?.split(' ') ?? []
}
