import type { FastifyRequest } from 'fastify'
import type { NodeAndRole, Removal } from '../../../src/cluster/index.js'
import { query } from '../../rest/parameters.js'

/** An answer with exactly the two members that command line clients read. */
export function success(message: string): { readonly success: true; readonly message: string } {
  return { success: true, message }
}

export function removalOf(request: FastifyRequest): Removal {
  return { preserveEventStore: query(request, 'preserveEventStore') === 'true' }
}

export function memberOf(request: FastifyRequest, node: string): NodeAndRole {
  return { node, role: query(request, 'role') || 'PRIMARY' }
}

export type GivenRoles = readonly { readonly node: string; readonly role?: string | null }[]

/** The role may be absent; the cluster checks whether it exists. */
export function readRoles(roles: GivenRoles): NodeAndRole[] {
  return roles.map(({ node, role }) => ({ node, role: role ?? 'PRIMARY' }))
}

export function readMetaData(metaData: object): Record<string, string> {
  return Object.fromEntries(Object.entries(metaData).map(([key, value]) => [key, String(value)]))
}
