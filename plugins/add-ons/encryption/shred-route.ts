import { ContextHeader, defineRoute, type HttpRoute, ServerError, Type } from '../../../src/plugin-api.js'
import { shred } from './key-store.js'
import type { RouteDeps } from './rotation-routes.js'

const Request = Type.Object({
  subjects: Type.Array(Type.String({ minLength: 1 }), {
    minItems: 1,
    maxItems: 1000,
    examples: [['customer-7']]
  }),
  inAdvance: Type.Optional(
    Type.Boolean({
      description: 'Whether to shred subjects that have no key yet too, so that they never get one'
    })
  ),
  waitSeconds: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: 60,
      description: 'How long to wait for the members. Defaults to 30.'
    })
  )
})

const Result = Type.Object({
  outcomes: Type.Array(Type.StringEnum(['shredded', 'already-shredded', 'shredded-in-advance', 'unknown']), {
    description:
      'One for each subject, in order. `unknown` means that it has no key, and that nothing was changed for it.',
    examples: [['shredded']]
  }),
  unfinished: Type.Array(Type.Object({ node: Type.String(), reason: Type.String() }), {
    description: 'The members whose disks may still hold the keys. They continue in the background.',
    examples: [[]]
  }),
  isInactive: Type.Optional(
    Type.Boolean({
      description: 'Set with `inAdvance` if the plugin is not active, and so does not protect later events'
    })
  )
})

/** Returns the route behind `myelin shred`. The subjects are in the body, because the audit log records the URL. */
export function shredRoute({ states, activations }: RouteDeps): HttpRoute {
  return defineRoute({
    method: 'POST',
    path: '/internal/encryption/shred',
    operation: 'APPLY_TRANSFORMATION',
    audit: ({ context, body: { subjects, inAdvance } }) => ({
      context,
      subjectCount: subjects.length,
      inAdvance
    }),
    summary: 'Destroy the keys of data subjects',
    details:
      'Their encrypted fields then read as null, or as their replacements. This cannot be undone, but can safely be repeated.',
    headers: ContextHeader,
    body: Request,
    responses: { 200: { description: 'The keys can no longer be used', schema: Result } },
    errors: ['AXONIQ-1302', 'AXONIQ-1400', 'AXONIQ-2311', 'AXONIQ-10003'],
    async handle({ context, rights, body: { subjects, inAdvance, waitSeconds = 30 } }) {
      const state = states.open('encryption', context)
      const outcomes = await shred(state, subjects, rights.identity.name, inAdvance)
      if (outcomes.every(outcome => outcome === 'unknown')) return { json: { outcomes, unfinished: [] } }
      // Also if all were shredded before, because that request may have failed at this step.
      const unfinished = await state.purge(1000 * waitSeconds).catch((error: unknown) => {
        if (!(error instanceof ServerError)) throw error
        throw new ServerError(
          error.code,
          `The fields read as null, but the keys are still on the members' disks, so repeat the request later. ${error.message}`
        )
      })
      const isActive = activations()
        .of('encryption')
        .some(one => one.context === context && one.isActive)
      return { json: { outcomes, unfinished, ...(inAdvance && !isActive && { isInactive: true }) } }
    }
  })
}
