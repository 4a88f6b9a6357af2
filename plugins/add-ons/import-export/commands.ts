import type { NamedCommand } from '../../../src/cli/cli-command.js'
import { GRPC_OPTION } from '../../../src/cli/commands/admin/grpc-connection.js'
import { type OptionDefinition, type ParsedArguments, UsageError } from '../../../src/cli/options.js'
import { DATABASE_OPTIONS, isDatabaseUrl, refuseOptions } from './database-options.js'

const FROM_ACCESS_OPTIONS: readonly OptionDefinition[] = [
  { flags: '--from-token <token>', variable: 'MYELIN_FROM_TOKEN', description: 'access token for --from' },
  { flags: '--from-tls', description: 'use TLS for --from. The next four options imply it' },
  { flags: '--from-cacert <file>', description: 'CA certificates (PEM) to trust for --from' },
  { flags: '--from-cert <file>', description: 'client certificate (PEM) for --from' },
  { flags: '--from-key <file>', description: 'private key (PEM) for --from-cert' },
  { flags: '--from-insecure-ssl', description: 'do not verify the certificate of --from' }
]

const UNTIL_OPTION: OptionDefinition = {
  flags: '--until <time|token>',
  description:
    'stop after the event with this token, or before the first event that is later than this time, such as 2026-03-01T14:30:00Z or 1h'
}

const NOT_FOR_DATABASE = 'does not apply to a database'

const SERVER_IMPORT_OPTIONS: readonly OptionDefinition[] = [
  ...FROM_ACCESS_OPTIONS,
  {
    flags: '-f, --file <path>',
    description: 'read a file that myelin export has written, or standard input for -, instead of a server'
  },
  { flags: '--all', description: 'copy all contexts of the source' },
  UNTIL_OPTION,
  { flags: '--renumber', description: "ignore the file's tokens, and number its events from 0" },
  {
    flags: '--append',
    description: "accept a source that starts at the target's next token, and so shares no event with it"
  },
  {
    flags: '--ignore-plugins',
    description:
      'copy although the target could store encrypted fields in clear, or a plugin of the source is paused or not active in the target'
  },
  {
    flags: '--allow-incomplete',
    description:
      'accept a copy that may lack persistent streams, scheduled events, tags, transformations or expired events, or a file without a matching end record, with a warning'
  }
]

const importCommand: NamedCommand = {
  name: 'import',
  group: 'Events',
  summary: 'copy events from Axon Server, Myelin, PostgreSQL or an exported file',
  description:
    'Events keep their sequence numbers, identifiers and timestamps, and except for those from PostgreSQL, their tokens. Missing contexts are created. The command checks the source before it writes, and verifies the copy afterwards. If it is interrupted or killed, run it again to resume. A copy of whole contexts exits with 0 only if it is ready for the switch-over. See docs/how-to/migrate-from-axon-server.md, docs/how-to/migrate-from-postgresql.md and docs/how-to/export-and-import-events.md.',
  options: [
    {
      flags: '--from <source...>',
      description:
        'gRPC addresses of the Axon Server or Myelin nodes to read from, or a URL such as postgres://USER@HOST/DATABASE (default: the server of -S)'
    },
    {
      flags: '-c, --context <names...>',
      description:
        'the contexts to copy (default: the only one of the source). With --file or PostgreSQL, the context to write to (default: default)'
    },
    { flags: '--into <name>', description: 'write to this context instead of the one with the same name' },
    {
      flags: '--follow',
      description: 'keep copying new events until Ctrl-C, and then finish for the switch-over'
    },
    {
      flags: '--switch-over',
      description:
        'at the end, move the scheduled events from Myelin to the target, or convert the tokens of the processors that read PostgreSQL'
    },
    { flags: '--dry-run', description: 'run the checks and show the plan, but write nothing' },
    ...SERVER_IMPORT_OPTIONS,
    ...DATABASE_OPTIONS,
    GRPC_OPTION
  ],
  example: 'import --from axonserver:8124 --all --follow',
  failureCode: 1,
  confirmation: args =>
    args.has('switch-over') && args.values('from').some(isDatabaseUrl) ? 'after-preview' : undefined,
  async run(args, server, warn, terminal) {
    if (isDatabaseUrl(args.text('file') ?? ''))
      throw new UsageError('Name a database with --from, not with -f')
    if (args.values('from').some(isDatabaseUrl)) {
      checkDatabaseImport(args)
      return (await import('./postgres/copy-in.js')).copyIn(args, { server, warn, terminal })
    }
    refuseOptions(args, DATABASE_OPTIONS, 'needs --from postgres://…')
    return (await import('./run-import.js')).runImport(args, { server, warn, terminal })
  }
}

function checkDatabaseImport(args: ParsedArguments): void {
  refuseOptions(args, SERVER_IMPORT_OPTIONS, NOT_FOR_DATABASE)
  if (args.values('from').length > 1)
    throw new UsageError('--from takes one database. Name those that have only tokens with --token-store')
  if (args.isGiven('context') && args.list('context').length !== 1)
    throw new UsageError('A table is copied into one context. Name it with -c')
}

const FILE_EXPORT_OPTIONS: readonly OptionDefinition[] = [
  { flags: '-f, --file <path>', description: 'the file to create (default: standard output)' },
  {
    flags: '--since <time|token>',
    description: 'start at this token, or at the first event at or after this time'
  },
  UNTIL_OPTION,
  { flags: '-a, --aggregate <id>', description: 'only the events of this aggregate' },
  { flags: '--tag <key=value>', description: 'only the events with this tag, in a DCB context' },
  {
    flags: '--from <host:port...>',
    description: 'gRPC addresses of the Axon Server or Myelin nodes to read from (default: the server of -S)'
  },
  ...FROM_ACCESS_OPTIONS
]

const DATABASE_EXPORT_OPTIONS: readonly OptionDefinition[] = [
  { flags: '--follow', description: 'PostgreSQL: keep copying new events until Ctrl-C' },
  { flags: '--switch-over', description: "PostgreSQL: at the end, convert the processors' tokens back" },
  { flags: '--dry-run', description: 'PostgreSQL: run the checks and show the plan, but write nothing' },
  { flags: '--sequence <name>', description: 'PostgreSQL: the sequence that supplies the global indexes' },
  ...DATABASE_OPTIONS
]

const exportCommand: NamedCommand = {
  name: 'export',
  group: 'Events',
  summary: 'write the events of a context as JSON Lines, or back to PostgreSQL',
  description:
    'Each line is one event, with its token and its tags, and a last line counts them. Encrypted fields are in clear. Snapshots are not included. An interrupted export to a file or a database resumes when you run it again. See docs/how-to/export-and-import-events.md and docs/how-to/migrate-from-postgresql.md.',
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    ...FILE_EXPORT_OPTIONS,
    {
      flags: '--to <url>',
      description: 'append the newer events to the PostgreSQL database that the context was imported from'
    },
    ...DATABASE_EXPORT_OPTIONS,
    GRPC_OPTION
  ],
  example: 'export -c orders -f orders.jsonl',
  failureCode: 1,
  confirmation: args => (args.has('switch-over') && args.isGiven('to') ? 'after-preview' : undefined),
  async run(args, server, warn, terminal) {
    if ([args.text('file') ?? '', ...args.values('from')].some(isDatabaseUrl))
      throw new UsageError('Name a database with --to')
    if (args.isGiven('to')) {
      refuseOptions(args, FILE_EXPORT_OPTIONS, NOT_FOR_DATABASE)
      return (await import('./postgres/copy-back.js')).copyBack(args, { server, warn, terminal })
    }
    refuseOptions(args, DATABASE_EXPORT_OPTIONS, 'needs --to postgres://…')
    return (await import('./run-export.js')).runExport(args, { server, warn, terminal })
  }
}

const quarantineExportCommand: NamedCommand = {
  name: 'quarantine export',
  group: 'Cluster',
  summary: 'write the events of a quarantine entry that no member has as JSON Lines',
  description:
    'It includes the events that the members may lack, and has the format of myelin export. The events are as the node stored them: later erasures and tag changes are not applied. See docs/how-to/manage-the-quarantine.md.',
  operands: { usage: '<id>', description: 'ID of the entry, as shown by "myelin quarantine list"' },
  options: [
    { flags: '-f, --file <path>', description: 'the file to create (default: standard output)' },
    {
      flags: '--ignore-plugins',
      description:
        'export although plugins may have changed the stored events. Encrypted fields stay encrypted'
    }
  ],
  example: 'quarantine export orders.member-4 -f orders.jsonl',
  run: async (args, server, warn) =>
    (await import('./quarantine-export.js')).exportQuarantineEntry(args, server, warn)
}

export default [importCommand, exportCommand, quarantineExportCommand]
