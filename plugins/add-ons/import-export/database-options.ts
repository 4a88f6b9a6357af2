/** The options of a migration from or to PostgreSQL. This file is loaded with every command, so it must not import the driver. */
import { type OptionDefinition, type ParsedArguments, UsageError } from '../../../src/cli/options.js'

export const DATABASE_OPTIONS: readonly OptionDefinition[] = [
  { flags: '--rate <count>', description: 'PostgreSQL: copy at most this many rows per second' },
  { flags: '--table <name>', description: 'PostgreSQL: the table of events, if there are several' },
  {
    flags: '--column <role=name...>',
    description: 'PostgreSQL: the columns that do not have their default names, such as payload=body'
  },
  {
    flags: '--serializer <name>',
    description:
      'PostgreSQL: the serializer of the metadata: jackson, jackson-typed, jackson-non-final or xstream (default: as the rows tell)'
  },
  {
    flags: '--skip <indexes...>',
    description: 'PostgreSQL: leave out these rows, and the later events of their aggregates'
  },
  {
    flags: '--token-store <urls...>',
    description: "PostgreSQL: the applications' other databases with tokens or dead letters"
  },
  {
    flags: '--token-table <names...>',
    description: 'PostgreSQL: convert only these tables of tokens and dead letters'
  },
  {
    flags: '--except <processors...>',
    description: 'PostgreSQL: leave the tokens of these processors alone'
  },
  {
    flags: '--multi-source <names...>',
    description: 'PostgreSQL: the source that moves, for processors that read several'
  }
]

/** Any URL or connection string counts, so that one that is not supported gets a clear refusal which does not repeat its password. */
export function isDatabaseUrl(address: string): boolean {
  return /^(?!https?:|grpcs?:)[\w:+-]+:\/\/|\b(host|password)=/i.test(address)
}

/** Throws if one of these options was given. */
export function refuseOptions(
  args: ParsedArguments,
  options: readonly OptionDefinition[],
  reason: string
): void {
  for (const { flags, variable } of options) {
    const name = /--([\w-]+)/.exec(flags)![1]!
    // A variable may be set for other commands.
    if (args.isGiven(name) && variable === undefined) throw new UsageError(`--${name} ${reason}`)
  }
}
