import { type AdminClient, HttpStatusError } from '../../../src/cli/commands/admin/admin-client.js'
import { fetchErasures } from '../../../src/cli/commands/admin/erasures.js'

/** The part of the dashboard's state (plugins/add-ons/dashboard/state.ts) that has each member's progress. */
interface DashboardState {
  readonly contexts: readonly {
    readonly name: string
    readonly roles: readonly { readonly node: string; readonly role: string }[]
    readonly transformations?: {
      readonly newest: readonly { readonly id: string }[]
      readonly work: readonly {
        readonly node: string
        readonly newestId?: string
        readonly eventsLeft: number
        readonly oldContent: 'kept' | 'erasing' | 'erased'
        readonly obstacle?: string
      }[]
    }
  }[]
}

/** How far one member has got with a transformation. */
export interface MemberProgress {
  readonly node: string
  /** `unknown` if the member did not respond, or may not have received the transformation yet. */
  readonly oldContent: 'kept' | 'erasing' | 'erased' | 'unknown'
  readonly eventsLeft: number
  readonly obstacle: string | undefined
}

/** Returns the progress of each member that stores events, or undefined if that cannot be found out. */
export async function fetchMemberProgress(
  server: AdminClient,
  context: string,
  transformationId: string
): Promise<MemberProgress[] | undefined> {
  const list = await fetchErasures(server, context, { copies: false }).catch((error: unknown) => {
    if (error instanceof HttpStatusError) return undefined
    throw error
  })
  const erasure = list?.erasures.find(({ id }) => id === transformationId)
  return (
    erasure?.members.map(member => ({ ...member, obstacle: member.obstacle })) ??
    fetchFromDashboard(server, context, transformationId)
  )
}

/** Serves while the context has no leader, and for a transformation without a record. */
async function fetchFromDashboard(
  server: AdminClient,
  context: string,
  transformationId: string
): Promise<MemberProgress[] | undefined> {
  const state = await server.get<DashboardState>('/internal/dashboard/state').catch((error: unknown) => {
    if (error instanceof HttpStatusError && error.status === 404) return undefined
    throw error
  })
  const found = state?.contexts.find(({ name }) => name === context)
  const { newest = [], work = [] } = found?.transformations ?? {}
  // The state may be a second old, and a member may lag. What it reports of an earlier transformation says nothing about this one.
  const ids = newest.map(({ id }) => id)
  const currentIds = ids.slice(0, ids.indexOf(transformationId) + 1)
  return found?.roles
    .filter(({ role }) => role !== 'MESSAGING_ONLY')
    .map(({ node }) => {
      const own = work.find(each => each.node === node && currentIds.includes(each.newestId ?? ''))
      return {
        node,
        oldContent: own?.oldContent ?? 'unknown',
        eventsLeft: own?.eventsLeft ?? 0,
        obstacle: own === undefined ? 'it is down or behind' : own.obstacle
      }
    })
}
