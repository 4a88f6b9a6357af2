import type { Client } from '../../../client/index.js'
import { parseTime } from '../../../kernel/index.js'
import type { StreamStatus } from '../../../wire/generated/persistent-streams.js'
import type { AdminCommand } from '../../cli-command.js'
import type { ParsedArguments } from '../../options.js'
import { GRPC_OPTION, loadRpcs, responsesOf } from './grpc-connection.js'
import { confirmName, YES_OPTION } from './prompts.js'
import { autoWidthTable, byName } from './table.js'

const USAGE =
  'expected "streams list [ID]", "streams reset ID --to POSITION", "streams resize ID --segments COUNT" or "streams delete ID"'
const INT32_MAX = 2 ** 31 - 1

/** Changes a stream, and returns what it did. */
type Change = (client: Client, stream: StreamStatus) => Promise<string>

export const streams: AdminCommand = {
  name: 'streams',
  summary: 'list persistent streams and their lag, or reset, resize or delete one',
  description:
    '"streams list ID" shows the segments of one stream. "streams reset ID --to POSITION" replays or skips events, "streams resize ID --segments COUNT" changes the number of segments, and "streams delete ID" deletes a stream with its positions. See docs/how-to/use-persistent-streams.md.',
  operands: {
    usage: '[action-and-id...]',
    description: 'one of list, reset, resize, delete, followed by the ID of a stream (default: list)'
  },
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    {
      flags: '--to <position>',
      description:
        'tail (the first event), head (the next new event), a token, or a time such as 2026-01-31T12:00:00Z'
    },
    { flags: '--segments <count>', description: 'the new number of segments' },
    YES_OPTION,
    GRPC_OPTION
  ],
  example: 'streams reset orders --to tail',
  async run(args, server) {
    const [action = 'list', id, ...rest] = args.operands
    if (rest.length > 0 || (action !== 'list' && id === undefined)) throw new Error(USAGE)
    const change = action === 'list' ? undefined : await parseChange(action, args)
    const context = args.nonEmpty('context', 'default')
    const client = await server.connect(context)
    try {
      const { ListStreams } = (await loadRpcs()).PersistentStreamService
      const found = (await responsesOf(client.call(ListStreams, [{}])))
        .filter(({ streamId }) => streamId === (id ?? streamId))
        .sort(byName(({ streamId }) => streamId))
      if (id !== undefined && found.length === 0)
        throw new Error(
          `context ${context} has no persistent stream ${id}; run "myelin streams" to list them`
        )
      if (change !== undefined) {
        const message = await change(client, found[0]!)
        return `${server.isJson ? JSON.stringify({ success: true, message }) : message}\n`
      }
      // A role that may list the streams may not be allowed to read the head.
      const head = await client.events.head().catch(() => undefined)
      if (server.isJson)
        return `${JSON.stringify(found.map(stream => ({ ...stream, lag: lagOf(stream.segments, head) })))}\n`
      if (found.length === 0) return `Context ${context} has no persistent streams.\n`
      return id === undefined ? streamTable(found, head) : segmentTable(found[0]!, head)
    } finally {
      await client.close()
    }
  }
}

async function parseChange(action: string, args: ParsedArguments): Promise<Change> {
  const { DeleteStream, ResetStream, UpdateStream } = (await loadRpcs()).PersistentStreamService
  const to = args.text('to')
  const segments = args.integer('segments')
  if ((to !== undefined) !== (action === 'reset') || (segments !== undefined) !== (action === 'resize'))
    throw new Error(USAGE)
  if (to !== undefined) {
    const type = parsePosition(to)
    return async (client, { streamId }) => {
      await confirmName(
        args,
        streamId,
        `The handlers of ${streamId} will repeat or skip events, without being notified.`
      )
      await responsesOf(client.call(ResetStream, [{ streamId, options: { type } }]))
      return `Reset ${streamId} to ${to}.`
    }
  }
  if (segments !== undefined) {
    if (segments < 1 || segments > INT32_MAX) throw new Error(`a stream cannot have ${segments} segments`)
    return async (client, { streamId, segments: { length } }) => {
      await responsesOf(client.call(UpdateStream, [{ streamId, segments }]))
      return `Changed the number of segments of ${streamId} from ${length} to ${segments}.`
    }
  }
  if (action !== 'delete') throw new Error(USAGE)
  return async (client, { streamId }) => {
    await confirmName(
      args,
      streamId,
      `This deletes the positions of ${streamId}. An application that opens it again starts a new stream.`
    )
    await responsesOf(client.call(DeleteStream, [{ streamId }]))
    return `Deleted ${streamId}.`
  }
}

function parsePosition(to: string) {
  if (to === 'head' || to === 'tail') return { $case: to, value: {} } as const
  if (/^\d{1,15}$/.test(to)) return { $case: 'position', value: Number(to) } as const
  const instantMs = parseTime(to)
  if (instantMs !== undefined) return { $case: 'datetime', value: instantMs } as const
  throw new Error(`--to must be tail, head, a token, or a time with a time zone, not "${to}"`)
}

/** Returns the number of events that the slowest segment has not passed. */
function lagOf(segments: StreamStatus['segments'], head: number | undefined): number | undefined {
  return head === undefined ? undefined : Math.max(0, ...segments.map(({ position }) => head - 1 - position))
}

function streamTable(found: readonly StreamStatus[], head: number | undefined): string {
  return autoWidthTable([
    ['ID', 'Segments', 'Clients', 'Lag', 'Failing', 'Filter'],
    ...found.map(({ streamId, segments, filter }) => [
      streamId,
      segments.length,
      new Set(segments.map(({ clientId }) => clientId).filter(Boolean)).size,
      lagOf(segments, head) ?? '?',
      segments.filter(({ error }) => error !== '').length,
      filter
    ])
  ])
}

function segmentTable({ segments }: StreamStatus, head: number | undefined): string {
  return autoWidthTable([
    ['Segment', 'Position', 'Lag', 'Client', 'Error'],
    ...segments.map(each => [
      each.segment,
      each.position,
      lagOf([each], head) ?? '?',
      each.clientId || '-',
      each.error
    ])
  ])
}
