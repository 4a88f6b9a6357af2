import { CHANGE_ERRORS, SwitchOverBody, SwitchOverReport, Type } from '../../../src/api/index.js'
import type { Administration } from '../../../src/cluster/index.js'
import type { Messaging } from '../../../src/messaging/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'

/** Returns the route behind `myelin switch-context`. */
export function switchOverRoute(administration: Administration, messaging: Messaging): HttpRoute {
  async function connectedProcessors(context: string): Promise<SwitchOverReport['processors']> {
    const statuses = (await messaging.processors.list()).filter(
      one => one.context === context && one.isStreaming
    )
    return statuses.map(({ name, instances }) => {
      const positions = instances.flatMap(({ segments }) =>
        segments.map(({ tokenPosition }) => tokenPosition)
      )
      const application = instances[0]!.client.componentName
      return { name, application, ...(positions.length > 0 && { position: Math.max(...positions) }) }
    })
  }

  return defineRoute({
    method: 'POST',
    path: '/internal/context/:context/switch-over',
    operation: 'SWITCH_CONTEXT',
    adminContext: true,
    audit: ({ body: { to, keepAs, consumersReset, dryRun } }) => ({ to, keepAs, consumersReset, dryRun }),
    summary: 'Give a copy the name of its source, and keep the source under another name',
    details: 'The response comes once the copy serves the name. The request can safely be repeated.',
    params: Type.Object({ context: Type.String({ description: 'Context name', examples: ['default'] }) }),
    body: SwitchOverBody,
    responses: {
      200: { description: 'The switch-over has finished, or is possible', schema: SwitchOverReport }
    },
    errors: ['AXONIQ-1302', 'AXONIQ-1304', 'AXONIQ-2304', 'AXONIQ-2308', 'AXONIQ-2311', ...CHANGE_ERRORS],
    async handle({ params: { context }, body }) {
      const processors = await connectedProcessors(context)
      return { json: await administration.switchContext({ ...body, context, processors }) }
    }
  })
}
