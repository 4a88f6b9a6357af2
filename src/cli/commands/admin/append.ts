import { readFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import type { AggregatePosition, Client, NewEvent } from '../../../client/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { type ParsedArguments, UsageError } from '../../options.js'
import { GRPC_OPTION, loadRpcs, responsesOf } from './grpc-connection.js'

export const append: AdminCommand = {
  name: 'append',
  summary: 'append one event',
  description:
    'The arguments are the type of the event and its payload, which is stored exactly as given. The event may belong to an aggregate, or have tags in a DCB context, but not both. To append many events, use "myelin import".',
  operands: {
    usage: '<type-and-payload...>',
    description: 'the type, and then the payload unless --file is given'
  },
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    {
      flags: '-f, --file <path>',
      description: 'read the payload from this file, or from standard input if it is -'
    },
    { flags: '-a, --aggregate <id>', description: 'the aggregate that the event belongs to' },
    {
      flags: '--aggregate-type <name>',
      description: 'type of the aggregate, which is required for its first event'
    },
    {
      flags: '--sequence <number>',
      description: "fail unless this is the aggregate's next sequence number (default: whichever is next)"
    },
    { flags: '--tag <key=value>', description: 'tags as key=value, separated by commas', isRepeatable: true },
    {
      flags: '--metadata <key=value>',
      description: 'metadata as key=value, separated by commas',
      isRepeatable: true
    },
    { flags: '--revision <version>', description: "version of the payload's format" },
    { flags: '--id <id>', description: 'identifier of the event (default: a random UUID)' },
    { flags: '--idempotency-key <key>', description: 'store nothing if an earlier append had this key' },
    GRPC_OPTION
  ],
  example: `append OrderPlaced '{"amount":12.50}' -a order-17 --aggregate-type Order`,
  async run(args, server) {
    const context = args.nonEmpty('context', 'default')
    const event = await readEvent(args)
    const client = await server.connect(context)
    try {
      const aggregate = await nextPosition(args, client)
      const idempotencyKey = args.text('idempotency-key')
      const { ids, marker, isRepeat } = await client.events.append([{ ...event, aggregate }], {
        idempotencyKey
      })
      const token = marker === undefined ? undefined : marker - 1
      // The sequence number is this attempt's, and so says nothing about a repeat.
      if (server.isJson)
        return `${JSON.stringify({ id: ids[0], token, ...(isRepeat ? { isRepeat } : { aggregate }) })}\n`
      const where = aggregate === undefined ? '' : `${aggregate.type} ${aggregate.id} in `
      return `${isRepeat ? 'Already appended' : 'Appended'} ${event.type} ${ids[0]} to ${where}context ${context}${token === undefined ? '' : ` at token ${token}`}.\n`
    } finally {
      await client.close()
    }
  }
}

async function readEvent(args: ParsedArguments): Promise<NewEvent> {
  const [type = '', payload, ...rest] = args.operands
  const file = args.text('file')
  if (rest.length > 0) throw new UsageError('expected "append TYPE [PAYLOAD]"; put the payload in quotes')
  if (payload !== undefined && file !== undefined)
    throw new UsageError('give either a payload or --file, not both')
  const tags = parseTags(args.list('tag'))
  if (args.text('aggregate') === undefined) {
    for (const name of ['aggregate-type', 'sequence'])
      if (args.text(name) !== undefined) throw new UsageError(`--${name} needs --aggregate`)
  } else if (tags !== undefined) throw new UsageError('an event may have --tag or --aggregate, but not both')
  const metadata = args.map('metadata')
  const data =
    file === undefined
      ? parsePayload(payload ?? '')
      : await (file === '-' ? buffer(process.stdin) : readFile(file))
  return { type, data, tags, metadata, version: args.text('revision'), id: args.text('id') }
}

/** Rejects broken JSON, which is usually the work of a shell, because the event could not be taken back. */
function parsePayload(text: string): Buffer {
  try {
    if (/^\s*[{[]/.test(text)) JSON.parse(text)
  } catch (error) {
    throw new UsageError(
      `the payload is not valid JSON (${(error as Error).message}). Check its quotes, or use --file to store it unchecked`
    )
  }
  return Buffer.from(text)
}

function parseTags(entries: readonly string[]): Record<string, string[]> | undefined {
  const tags = new Map<string, string[]>()
  for (const entry of entries) {
    const end = entry.indexOf('=')
    if (end < 1) throw new UsageError(`"${entry}" is not a valid tag; use key=value`)
    const key = entry.slice(0, end)
    tags.set(key, [...(tags.get(key) ?? []), entry.slice(end + 1)])
  }
  return tags.size === 0 ? undefined : Object.fromEntries(tags)
}

/** Completes the aggregate's type and sequence number from its last event. */
async function nextPosition(args: ParsedArguments, client: Client): Promise<AggregatePosition | undefined> {
  const id = args.text('aggregate')
  if (id === undefined) return undefined
  let type = args.text('aggregate-type')
  const sequence = args.integer('sequence')
  if (type !== undefined && sequence !== undefined) return { type, id, sequence }
  const { ReadHighestSequenceNr } = (await loadRpcs()).EventStore
  const [highest] = await responsesOf(client.call(ReadHighestSequenceNr, [{ aggregateId: id }]))
  const from = highest!.toSequenceNr
  if (type === undefined && from >= 0)
    type = (await responsesOf(client.events.aggregate(id, { from })))[0]?.aggregate.type
  if (type === undefined)
    throw new Error(`aggregate ${id} has no events. Check the spelling, or create it with --aggregate-type`)
  return { type, id, sequence: sequence ?? from + 1 }
}
