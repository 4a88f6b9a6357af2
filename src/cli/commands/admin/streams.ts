import type { Client } from '../../../client/index.js'
import type { StreamStatus } from '../../../wire/generated/persistent-streams.js'
import type { ChangeStreamRequest } from '../../../wire/generated/stream-control.js'
import type { AdminCommand } from '../../cli-command.js'
import { type ParsedArguments, parseTimeOrAge, UsageError } from '../../options.js'
import { GRPC_OPTION, loadRpcs, responsesOf } from './grpc-connection.js'
import { confirmName } from './prompts.js'
import { isFailing, lagOf, streamDetails, streamTable } from './stream-tables.js'
import { byName } from './table.js'

const USAGE =
  'expected "streams list [ID]", "streams reset ID --to POSITION", "streams resize ID --segments COUNT", "streams assign ID --owner APPLICATION", "streams remove-type ID --type TYPE", "streams skip|retry|discard ID [--event TOKEN]" or "streams pause|resume|delete ID"'
const ACTIONS = [
  'list',
  'skip',
  'retry',
  'discard',
  'pause',
  'resume',
  'reset',
  'resize',
  'assign',
  'remove-type',
  'delete'
]
const DESTRUCTIVE_ACTIONS = ['skip', 'discard', 'reset', 'assign', 'remove-type', 'delete']
const INT32_MAX = 2 ** 31 - 1

/** The actions that each option applies to. */
const OPTION_ACTIONS = {
  to: ['reset'],
  segments: ['resize'],
  policy: ['resize'],
  owner: ['assign'],
  type: ['remove-type'],
  event: ['skip', 'retry', 'discard']
}

/** Changes a stream, and returns what it did. */
type Change = (client: Client, stream: StreamStatus) => Promise<string>

export const streams: AdminCommand = {
  name: 'streams',
  summary:
    'list persistent streams and their progress, or unblock, pause, reset, resize, assign or delete one',
  description:
    '"streams list ID" shows the segments and parked events of one stream. "streams skip ID" parks the event at which it is stuck, and "streams retry ID" and "streams discard ID" deliver or forget parked events. "streams pause ID" stops its delivery and its findings until "streams resume ID". "streams reset ID --to POSITION" replays or skips events, "streams resize ID --segments COUNT" changes the number of segments, "streams assign ID --owner APPLICATION" hands a stream over, "streams remove-type ID --type TYPE" stops delivering events whose handler a TypeScript application has dropped, and "streams delete ID" deletes a stream with its positions. See docs/how-to/use-persistent-streams.md.',
  operands: {
    usage: '[action-and-id...]',
    description: `one of ${ACTIONS.join(', ')}, followed by the ID of a stream (default: list)`,
    choices: ACTIONS
  },
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    {
      flags: '--to <position>',
      description:
        'tail (the first event), head (the next new event), a token, a time such as 2026-01-31T12:00:00Z, or an age such as 1h'
    },
    { flags: '--segments <count>', description: 'the new number of segments' },
    {
      flags: '--policy <name,parameters>',
      description:
        'the new sequencing policy for resize, such as TagSequencingPolicy,order; the stream must currently have one segment'
    },
    {
      flags: '--event <token>',
      description:
        'the event to skip (default: the only stuck one), or to retry or discard (default: all parked ones)'
    },
    {
      flags: '--owner <name>',
      description: 'the application to assign the stream to, or an identity with a /, as an error names it'
    },
    { flags: '--type <name>', description: 'the event type to remove' },
    GRPC_OPTION
  ],
  example: 'streams reset orders --to tail',
  confirmation: args => (DESTRUCTIVE_ACTIONS.includes(args.operands[0]!) ? 'after-preview' : undefined),
  async run(args, server) {
    const [action = 'list', id, ...rest] = args.operands
    if (rest.length > 0 || (action !== 'list' && id === undefined)) throw new UsageError(USAGE)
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
      if (change !== undefined) return `${await change(client, found[0]!)}\n`
      // A role that may list the streams may not be allowed to read the head.
      const head = await client.events.head().catch(() => undefined)
      if (server.isJson)
        return `${JSON.stringify(found.map(stream => ({ ...stream, lag: lagOf(stream, head) })))}\n`
      if (found.length === 0) return `Context ${context} has no persistent streams.\n`
      return id === undefined ? streamTable(found, head) : streamDetails(found[0]!, head)
    } finally {
      await client.close()
    }
  }
}

async function parseChange(action: string, args: ParsedArguments): Promise<Change> {
  const { DeleteStream, ResetStream, UpdateStream } = (await loadRpcs()).PersistentStreamService
  const to = args.text('to')
  const segments = args.integer('segments')
  if (
    Object.entries(OPTION_ACTIONS).some(
      ([name, actions]) => args.text(name) !== undefined && !actions.includes(action)
    )
  )
    throw new UsageError(USAGE)
  if (action === 'skip') return skip(args, args.integer('event'))
  if (action === 'retry' || action === 'discard') return changeParked(action, args, args.integer('event'))
  if (action === 'assign') return assign(args)
  if (action === 'remove-type') return removeType(args)
  if (action === 'pause' || action === 'resume')
    return async (client, { streamId }) => {
      await control(client, streamId, { $case: 'paused', value: action === 'pause' })
      return `${action === 'pause' ? 'Paused' : 'Resumed'} ${streamId}.`
    }
  if (to !== undefined) {
    const type = parsePosition(to)
    return async (client, { streamId }) => {
      await confirmName(
        args,
        streamId,
        `The handlers of ${streamId} will repeat or skip events, without being notified.`
      )
      await responsesOf(client.call(ResetStream, [{ streamId, options: { type } }]))
      return `Reset ${streamId} to ${type.$case === 'datetime' ? new Date(type.value).toISOString() : to}.`
    }
  }
  if (segments !== undefined) {
    if (segments < 1 || segments > INT32_MAX)
      throw new UsageError(`a stream cannot have ${segments} segments`)
    return async (client, { streamId, segments: { length } }) => {
      const policy = args
        .text('policy')
        ?.split(',')
        .map(part => part.trim())
      if (policy !== undefined)
        await control(client, streamId, { $case: 'split', value: { segments, policy } })
      else await responsesOf(client.call(UpdateStream, [{ streamId, segments }]))
      return `Changed the number of segments of ${streamId} from ${length} to ${segments}.`
    }
  }
  if (action !== 'delete') throw new UsageError(USAGE)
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
  const instantMs = parseTimeOrAge(to)
  if (instantMs !== undefined) return { $case: 'datetime', value: instantMs } as const
  throw new UsageError(
    `--to must be tail, head, a token, a time with a time zone, or an age such as 1h, not "${to}"`
  )
}

function skip(args: ParsedArguments, wanted: number | undefined): Change {
  return async (client, { streamId, segments, parked }) => {
    const waiting = parked
      .filter(isFailing)
      .map(event => ({ segment: event.segment, suspect: { ...event, isIsolated: true } }))
    const stuck = [...segments, ...waiting].filter(
      ({ suspect }) => suspect && suspect.token === (wanted ?? suspect.token)
    )
    if (stuck.length === 0)
      throw new Error(
        `${streamId} is not known to be stuck at ${wanted === undefined ? 'any event' : `event ${wanted}`}; see "myelin streams list ${streamId} -c ${args.nonEmpty('context', 'default')}"`
      )
    if (stuck.length > 1 && wanted === undefined)
      throw new Error(
        `${streamId} is stuck at the events ${stuck.map(({ suspect }) => suspect!.token).join(', ')}. Rule out an outage, and then choose one with --event`
      )
    const { segment, suspect } = stuck[0]!
    const { token, type, isIsolated } = suspect!
    const effect = isIsolated ? `continue without event ${token} (${type})` : 'have its batch interrupted'
    await confirmName(args, streamId, `Segment ${segment} of ${streamId} will ${effect}.`)
    await responsesOf(client.call((await loadRpcs()).StreamControl.SkipEvent, [{ streamId, segment, token }]))
    return `Parked event ${token} of ${streamId}. Once the handler is fixed, use "myelin streams retry".`
  }
}

function assign(args: ParsedArguments): Change {
  const name = args.text('owner')
  if (!name) throw new UsageError(USAGE)
  const owner = name.includes('/') ? name : `application/${name}`
  return async (client, { streamId, filter }) => {
    const selection = filter === '' ? '' : `, and its filter ${JSON.stringify(filter)}`
    await confirmName(
      args,
      streamId,
      `Only ${owner} will be able to open ${streamId}, which keeps its positions${selection}.`
    )
    await control(client, streamId, { $case: 'owner', value: owner })
    return `Assigned ${streamId} to ${owner}.`
  }
}

function removeType(args: ParsedArguments): Change {
  const type = args.text('type')
  if (!type) throw new UsageError(USAGE)
  return async (client, { streamId }) => {
    await confirmName(
      args,
      streamId,
      `${streamId} will pass over events of the type ${type}, even those that are waiting.`
    )
    await control(client, streamId, { $case: 'removeType', value: type })
    return `Removed ${type} from ${streamId}. An instance that has a handler for it adds it again when it connects.`
  }
}

function changeParked(action: 'retry' | 'discard', args: ParsedArguments, token: number | undefined): Change {
  return async (client, { streamId, parked }) => {
    if (parked.length === 0) throw new Error(`${streamId} has no parked events`)
    const isWaiting = ({ retryAtMs, behind }: StreamStatus['parked'][number]) =>
      (retryAtMs ?? behind) !== undefined
    if (action === 'discard' && token === undefined && parked.every(isWaiting))
      throw new Error(`all parked events of ${streamId} are waiting for a retry. Choose one with --event`)
    const events = `${token === undefined ? 'all parked events' : `event ${token}`} of ${streamId}`
    if (action === 'discard') await confirmName(args, streamId, `This gives up on handling ${events}.`)
    await control(client, streamId, { $case: action, value: token ?? -1 })
    return action === 'discard'
      ? `Discarded ${events}.`
      : `Retrying ${events}. An event that fails again stays parked.`
  }
}

async function control(
  client: Client,
  streamId: string,
  change: ChangeStreamRequest['change']
): Promise<void> {
  await responsesOf(client.call((await loadRpcs()).StreamControl.ChangeStream, [{ streamId, change }])).catch(
    (error: Error) => {
      // A leader of release 0.5 skips the field that it does not know.
      if (!error.message.includes('A change is required')) throw error
      throw new Error(
        'the leader of the context runs an older version. Nothing was changed. Upgrade all nodes'
      )
    }
  )
}
