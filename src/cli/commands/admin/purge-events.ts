import type { ContextStatus } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { formatCount } from '../../progress.js'
import { type AdminClient, explainMissingRoute } from './admin-client.js'

const CONTEXT = 'default'

export const purgeEvents: AdminCommand = {
  name: 'purge-events',
  summary: 'delete all events and snapshots of the default context, in development mode',
  description:
    'This cannot be undone. Tokens start again at 0, so reset your projections too. It needs axoniq.axonserver.devmode.enabled=true. On a terminal, it shows the number of events and asks for confirmation.',
  confirmation: async (_args, client) => ({
    name: CONTEXT,
    warning: `This permanently deletes ${await describeEvents(client)} and all snapshots of context ${CONTEXT} at ${client.server}.`
  }),
  async run(_args, client) {
    await client
      .change('DELETE', '/v1/devmode/purge-events')
      .catch(
        explainMissingRoute(
          'Nothing was deleted, because the node does not run with axoniq.axonserver.devmode.enabled=true. In production, use "myelin erase" or "myelin delete-context"'
        )
      )
    return undefined
  }
}

/** The caller may be allowed to delete the events, but not to count them. */
function describeEvents(client: AdminClient): Promise<string> {
  return client.get<ContextStatus>(`/v1/public/status?context=${CONTEXT}`).then(
    ({ nrOfEvents, eventRate }) =>
      eventRate === null ? 'all events' : `all events (${formatCount(nrOfEvents + 1)})`,
    () => 'all events'
  )
}
