import { formatList } from '../../../kernel/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { explainMissingRoute } from './admin-client.js'
import { confirmName, YES_OPTION } from './prompts.js'

/** The response of the route in plugins/encryption/shred-route.ts. */
interface ShredResult {
  readonly outcomes: readonly (keyof typeof OUTCOMES)[]
  readonly unfinished: readonly { readonly node: string; readonly reason: string }[]
}

const OUTCOMES = {
  shredded: 'shredded',
  'already-shredded': 'already shredded',
  unknown: 'has no key, so nothing was shredded. Check the spelling and the context'
}
const EXIT_CODES = { unknown: 3, unfinished: 4 }

/** `myelin shred`: destroys keys of the plugin `encryption`. */
export const shred: AdminCommand = {
  name: 'shred',
  summary: "destroy the encryption keys of data subjects, which erases those subjects' encrypted fields",
  description: `Takes the subjects as arguments. This cannot be undone, but can safely be repeated. It needs the plugin encryption and the role TRANSFORM_ADMIN. Exits with ${EXIT_CODES.unknown} if a subject has no key, and otherwise with ${EXIT_CODES.unfinished} if a member has not yet erased the keys from its disks. See docs/how-to/encrypt-personal-data.md.`,
  operands: { usage: '<subjects...>', description: 'the data subjects, at most 1000' },
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    { flags: '--wait <seconds>', description: 'how long to wait for the members, at most 60 (default: 30)' },
    YES_OPTION
  ],
  example: 'shred -c orders customer-7 customer-12',
  async run(args, client) {
    const subjects = [...new Set(args.operands)]
    const context = args.text('context') ?? 'default'
    const wait = args.text('wait')
    if (wait !== undefined && !/^\d+$/.test(wait)) throw new Error('--wait must be a number of seconds')
    await confirmName(
      args,
      context,
      `This permanently erases the encrypted fields of ${formatList(subjects)} in context ${context}.`
    )
    const body = { subjects, ...(wait !== undefined && { waitSeconds: Number(wait) }) }
    const response = await client
      .change('POST', `/v1/encryption/shred?${new URLSearchParams({ context })}`, body)
      .catch(explainMissingRoute('The node has not loaded the plugin encryption; see "myelin plugins"'))
    const { outcomes, unfinished } = JSON.parse(response) as ShredResult
    const lines = [
      ...subjects.map((subject, i) => `${subject}: ${OUTCOMES[outcomes[i]!]}`),
      ...unfinished.map(({ node, reason }) => `${node} has not yet erased the keys from its disks: ${reason}`)
    ]
    if (unfinished.length > 0)
      lines.push('The erasure continues in the background. Repeat the command to check it.')
    else if (outcomes.some(outcome => outcome !== 'unknown'))
      lines.push('Every replica has erased the keys from its disks. Earlier backups still hold them.')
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
