// docs/command-line.md from the commands.
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

const dist = process.env.MYELIN_DIST
  ? pathToFileURL(`${resolve(process.env.MYELIN_DIST)}/`)
  : new URL('../../dist/', import.meta.url)

export async function outputs() {
  const { ADMIN_COMMANDS, COMMON_OPTIONS } = await import(new URL('src/cli/index.js', dist).href)
  return [{ path: 'docs/command-line.md', content: document(ADMIN_COMMANDS, COMMON_OPTIONS) }]
}

function document(commands, commonOptions) {
  const groups = [...new Set(commands.map(({ group }) => group))]
  const sections = groups.flatMap(group => [
    `## ${group}`,
    ...commands.filter(command => command.group === group).map(section)
  ])
  return `${[introduction, optionList(commonOptions), failures, ...sections].join('\n\n')}\n`
}

const introduction = `# Command line

<!-- Generated from src/cli/verbs/admin; change the commands and run npm run fix. -->

\`myelin start\` runs the server, \`myelin config check\` checks its configuration, and \`myelin certs\` creates [certificates](security.md).
\`myelin backup\` creates, verifies and restores [backups](operations.md#back-up).
\`myelin help start\`, for example, shows how to use them. All other commands send requests to a running server, over HTTP. They have the names,
options, output and exit codes of \`axonserver-cli\`, so that scripts work with either of the two programs.

Send changes to any node that belongs to \`_admin\`, and lists to any node. Send \`register-node\` to the node that is to join.

Every command has these options:`

const failures = `A list takes at most 5 s, also if a node hangs. Standard error names the nodes that did not answer.

Write lists as \`a,b\` or as \`a b\`.

A command that succeeds has the exit code 0. A command that fails prints the reason on standard error. Its exit code is the HTTP status of the answer,
of which shells show the remainder after division by 256 (400 is 144, 403 is 147, 404 is 148, 503 is 247), or 1 if there was no answer or the options
were wrong. [Errors](errors.md) explains the codes in brackets.`

function section({ name, summary, description, options, example }) {
  const parts = [
    `### ${name}`,
    `${summary[0].toUpperCase()}${summary.slice(1)}.${description === undefined ? '' : ` ${description}`}`,
    options.length > 0 && optionList(options),
    `\`\`\`\nmyelin ${example}\n\`\`\``
  ]
  return parts.filter(Boolean).join('\n\n')
}

function optionList(options) {
  return options
    .map(
      ({ flags, description, variable, isRequired }) =>
        `* \`${flags}\`${isRequired ? ' (required)' : ''}${variable ? ` or the environment variable \`${variable}\`` : ''}: ${description}`
    )
    .join('\n')
}
