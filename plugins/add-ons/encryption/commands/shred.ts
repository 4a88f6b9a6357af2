import type { NamedCommand } from '../../../../src/cli/cli-command.js'
import { type AdminClient, explainMissingRoute } from '../../../../src/cli/commands/admin/admin-client.js'
import { describeRecord } from '../../../../src/cli/commands/admin/erasures.js'
import { GRPC_OPTION } from '../../../../src/cli/commands/admin/grpc-connection.js'
import { formatList } from '../../../../src/kernel/index.js'

/** The response of the route in plugins/add-ons/encryption/shred-route.ts. */
interface ShredResult {
  readonly outcomes: readonly (keyof typeof OUTCOMES)[]
  readonly unfinished: readonly { readonly node: string; readonly reason: string }[]
  readonly isInactive?: boolean
}

const OUTCOMES = {
  shredded: 'shredded',
  'already-shredded': 'already shredded',
  'shredded-in-advance': 'had no key, and was shredded in advance',
  unknown: 'has no key, so nothing was shredded. Check the spelling and the context, or pass --in-advance'
}
const EXIT_CODES = { unknown: 3, unfinished: 4 }

/** `myelin shred`: destroys keys of the plugin `encryption`. */
const shred: NamedCommand = {
  name: 'shred',
  group: 'Plugins',
  summary: "destroy the encryption keys of data subjects, which erases those subjects' encrypted fields",
  description: `Takes the subjects as arguments. This cannot be undone, but can safely be repeated. It needs the plugin encryption and the role TRANSFORM_ADMIN. Exits with ${EXIT_CODES.unknown} if a subject has no key, and otherwise with ${EXIT_CODES.unfinished} if a member has not yet erased the keys from its disks. See docs/how-to/encrypt-personal-data.md.`,
  operands: { usage: '<subjects...>', description: 'the data subjects, at most 1000' },
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    {
      flags: '--in-advance',
      description: 'also shred subjects that have no key yet, so that their later events are refused'
    },
    {
      flags: '--notify',
      description:
        'append an event myelin.Shredded for each subject, so that applications can delete their copies (needs PUBLISH_EVENTS)'
    },
    {
      flags: '--timeout <duration>',
      description: 'how long to wait for the members, at most 60s (default: 30s)'
    },
    GRPC_OPTION
  ],
  example: 'shred -c orders customer-7 customer-12',
  confirmation(args) {
    const name = args.text('context') ?? 'default'
    const warning = `This permanently erases the encrypted fields of ${formatList(args.operands)} in context ${name}.`
    return { name, warning }
  },
  async run(args, client, warn) {
    const subjects = [...new Set(args.operands)]
    const context = args.text('context') ?? 'default'
    const timeoutMs = args.durationMs('timeout')
    const inAdvance = args.has('in-advance')
    const body = {
      subjects,
      ...(inAdvance && { inAdvance }),
      ...(timeoutMs !== undefined && { waitSeconds: Math.ceil(timeoutMs / 1000) })
    }
    const response = await client
      .change('POST', `/internal/encryption/shred?${new URLSearchParams({ context })}`, body)
      .catch(explainMissingRoute('The node has not loaded the plugin encryption; see "myelin plugins"'))
    const { outcomes, unfinished, isInactive } = JSON.parse(response) as ShredResult
    if (isInactive)
      warn(`Until the plugin encryption is active in context ${context}, new events are stored unencrypted`)
    const shredded = subjects.filter((_, i) => outcomes[i] !== 'unknown')
    if (args.has('notify') && shredded.length > 0) await notify(client, context, shredded)
    const lines = [
      ...subjects.map((subject, i) => `${subject}: ${OUTCOMES[outcomes[i]!]}`),
      ...unfinished.map(({ node, reason }) => `${node} has not yet erased the keys from its disks: ${reason}`)
    ]
    if (shredded.length < subjects.length) lines.push(`The context was ${context}.`)
    if (unfinished.length > 0)
      lines.push('The erasure continues in the background. Repeat the command to check it.')
    else if (shredded.length > 0) lines.push('Every replica has erased the keys from its disks.')
    if (shredded.length > 0 && !client.isJson) lines.push(...(await describeRecord(client, context)))
    return {
      text: `${client.isJson ? response : lines.join('\n')}\n`,
      exitCode: outcomes.includes('unknown')
        ? EXIT_CODES.unknown
        : unfinished.length > 0
          ? EXIT_CODES.unfinished
          : 0
    }
  }
}

export default shred

async function notify(server: AdminClient, context: string, subjects: readonly string[]): Promise<void> {
  try {
    const client = await server.connect(context)
    const events = subjects.map(subject => ({ type: 'myelin.Shredded', data: { subject } }))
    await client.events.append(events).finally(() => client.close())
  } catch (error) {
    throw new Error(
      `The subjects are shredded, but applications may not have been told, so repeat the command. ${(error as Error).message}`
    )
  }
}
