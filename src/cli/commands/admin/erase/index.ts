import type { AdminCommand } from '../../../cli-command.js'
import { GRPC_OPTION } from '../grpc-connection.js'
import { YES_OPTION } from '../prompts.js'

/** `myelin erase`. `erase-command.ts` has its steps. */
export const erase: AdminCommand = {
  name: 'erase',
  summary: 'permanently blank the events of an aggregate, or the events that match a search',
  description:
    'Shows a preview, and asks for confirmation even without a terminal. It removes the payload and the metadata of the events, and the snapshots that cover them. Tokens and sequence numbers stay the same. If it is interrupted, repeat it to continue. It needs the roles TRANSFORM_ADMIN, READ_EVENTS and PUBLISH_EVENTS. Exits with 3 if nothing matches, with 4 if a member has not yet erased the old content from its disks, and with 5 if events with DCB tags match, which cannot be erased. See docs/how-to/transform-or-erase-events.md.',
  operands: { usage: '[conditions]', description: 'conditions in the search language, separated by |' },
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    {
      flags: '-a, --aggregate <id>',
      description: 'select all events of this aggregate, instead of searching'
    },
    { flags: '--dry-run', description: 'show the preview, and change nothing' },
    { flags: '--skip-tagged', description: 'erase the other events even if events with DCB tags match' },
    { flags: '--keep-snapshots', description: 'leave the snapshots as they are' },
    {
      flags: '--wait <seconds>',
      description: 'how long to wait for the members to clean their disks (default: 60)'
    },
    { flags: '--cancel', description: 'discard an interrupted erasure that has not begun to change events' },
    YES_OPTION,
    GRPC_OPTION
  ],
  example: 'erase -c orders --aggregate customer-7 --dry-run',
  run: async (...args) => (await import('./erase-command.js')).eraseCommand(...args)
}
