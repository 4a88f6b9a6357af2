import type { NamedCommand } from '../../../src/cli/cli-command.js'
import { GRPC_OPTION } from '../../../src/cli/commands/admin/grpc-connection.js'

/** `myelin erase`. `erase-command.ts` has its steps. */
const erase: NamedCommand = {
  name: 'erase',
  group: 'Events',
  summary: 'permanently mask fields of events, or blank whole events, by tag, aggregate or search',
  description:
    'Shows a preview, and asks for confirmation. With --field it replaces those fields, and otherwise it removes the payload and the metadata of the events. It also erases the snapshots and scheduled events that it can attribute, and names the rest. Tokens, sequence numbers and tags stay the same. If it is interrupted, repeat it to continue. It needs the roles TRANSFORM_ADMIN, READ_EVENTS and PUBLISH_EVENTS. Exits with 3 if nothing matches, with 4 if a member has not yet erased the old content from its disks, and with 5 if it refuses because it could miss data or make an event unloadable. See docs/how-to/forget-a-person.md.',
  operands: { usage: '[conditions]', description: 'conditions in the search language, separated by |' },
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    {
      flags: '-a, --aggregate <id>',
      description: 'select all events of this aggregate, instead of searching'
    },
    { flags: '--tag <key=value>', description: 'select all events with this DCB tag', isRepeatable: true },
    {
      flags: '--field <[TYPE:]PATH[=JSON]>',
      description:
        'mask only this field of JSON or XML, and the metadata entry of that name, by default with a neutral value of the same shape; may be repeated',
      isRepeatable: true
    },
    {
      flags: '--allow-missing <TYPE@VERSION|field>',
      description:
        'accept that this version of an event lacks a field, or that no event has this field; may be repeated',
      isRepeatable: true
    },
    {
      flags: '--notify',
      description: 'append an event myelin.Erased, so that applications can delete their copies'
    },
    { flags: '--dry-run', description: 'show the preview, and change nothing' },
    { flags: '--skip-tagged', description: 'without --field: leave out the events with DCB tags' },
    {
      flags: '--skip-unreadable',
      description: 'with --field: leave out the events that are neither JSON nor XML'
    },
    { flags: '--keep-snapshots', description: 'leave the snapshots as they are' },
    {
      flags: '--timeout <duration>',
      description: 'how long to wait for the members to clean their disks (default: 60s)'
    },
    { flags: '--cancel', description: 'discard an interrupted erasure that has not begun to change events' },
    GRPC_OPTION
  ],
  example: "erase -c orders --tag customer=7 --field '$.email' --dry-run",
  confirmation: args => (args.has('cancel') ? undefined : 'after-preview'),
  run: async (...args) => (await import('./erase-command.js')).eraseCommand(...args)
}

export default erase
