// Schemas and helpers shared by the routes that change the cluster.

import { CHANGE_ERRORS, ChangeResult, Type } from '../../../src/api/index.js'
import type { NodeAndRole } from '../../../src/cluster/index.js'

export const NodeParameter = Type.String({ description: 'Node name', examples: ['node-2'] })

export const RemovalQuerystring = Type.Object({
  preserveEventStore: Type.Boolean({
    description: 'Keep the event store on disk, to be reused if the context or node is added again',
    default: false
  })
})

export const SUCCEEDED = { 200: { description: 'The change succeeded', schema: ChangeResult } }
export const ACCEPTED = { 202: { description: 'The change was accepted', schema: ChangeResult } }

/** The error codes of a failed membership change. */
export const MEMBERSHIP_CHANGE_ERRORS = [
  'AXONIQ-1301',
  'AXONIQ-1900',
  'AXONIQ-2307',
  'AXONIQ-2309',
  'AXONIQ-2310',
  'AXONIQ-2311',
  'AXONIQ-2510',
  ...CHANGE_ERRORS
] as const

/** Returns a 200 response with a `ChangeResult`. */
export function succeededResponse(message: string) {
  return { json: { success: true, message } }
}

/** Returns a 202 response with a `ChangeResult`, for a change that may still be in progress. */
export function acceptedResponse(message: string) {
  return { status: 202, ...succeededResponse(message) }
}

/** Returns the end of a message that names the contexts which a change has affected, unless that is only the one `named`. */
export function affectedNote(contexts: readonly string[], named?: string): string {
  return contexts.every(context => context === named) ? '' : `. Affected contexts: ${contexts.join(', ')}`
}

/** Fills in the default role. The cluster validates the roles. */
export function withDefaultRoles(
  members: readonly { node: string; role?: string | undefined }[]
): NodeAndRole[] {
  return members.map(({ node, role = 'PRIMARY' }) => ({ node, role }))
}

export function stringifyValues(properties: object): Record<string, string> {
  return Object.fromEntries(Object.entries(properties).map(([key, value]) => [key, String(value)]))
}
