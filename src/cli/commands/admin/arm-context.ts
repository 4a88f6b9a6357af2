import type { AdminCommand } from '../../cli-command.js'
import { GRPC_OPTION, loadRpcs, responsesOf } from './grpc-connection.js'

export const armContext: AdminCommand = {
  name: 'arm-context',
  summary: 'let a copy publish its scheduled events and run its webhook',
  description:
    'A context that was recovered or restored under a new name does nothing on its own until it is armed. See docs/reference/copies.md.',
  options: [
    { flags: '-c, --context <name>', description: 'name of the copy', isRequired: true },
    GRPC_OPTION
  ],
  example: 'arm-context -c default',
  confirmation: args => ({
    name: args.required('context'),
    warning:
      'Overdue events are published and plugins start sending at once, even if the source of the copy does so too.'
  }),
  async run(args, server) {
    const context = args.required('context')
    const client = await server.connect(context)
    try {
      await responsesOf(client.call((await loadRpcs()).Schedules.ArmCopy, [{}]))
    } finally {
      await client.close()
    }
    return `Context ${context} is armed.\n`
  }
}
