// Generates docs/reference/command-line.md from the command definitions.
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

const dist = process.env.MYELIN_DIST
  ? pathToFileURL(`${resolve(process.env.MYELIN_DIST)}/`)
  : new URL('../../dist/', import.meta.url)

const DESCRIBED_ELSEWHERE = ['Server', 'Backups']

export async function outputs() {
  const { builtInCommands, COMMON_OPTIONS, ownOptions } = await import(new URL('src/cli/index.js', dist).href)
  const commands = (await builtInCommands({ commands: [] }))
    .filter(({ group }) => !DESCRIBED_ELSEWHERE.includes(group))
    .map(command => ({ example: command.name, ...command, options: ownOptions(command) }))
  return [{ path: 'docs/reference/command-line.md', content: document(commands, COMMON_OPTIONS) }]
}

function document(commands, commonOptions) {
  const groups = [...new Set(commands.map(({ group }) => group))]
  const sections = groups.flatMap(group => [
    `## ${group}`,
    ...commands.filter(command => command.group === group).map(section)
  ])
  return `${[introduction, optionList(commonOptions), conventions, ...sections].join('\n\n')}\n`
}

const introduction = `# Command line

<!-- Generated from src/cli/commands/admin and the add-ons; edit the commands and run npm run fix. -->

The \`myelin\` executable runs the server and administers it. These commands are described elsewhere, and by \`myelin help <command>\`:

* \`myelin start\` runs the server.
* \`myelin demo\` runs a temporary node with a [sample application](../../examples/university).
* \`myelin config check\` validates the [configuration](configuration.md).
* \`myelin certs\` creates [certificates](../how-to/enable-tls.md).
* \`myelin backup\` creates, lists, verifies and restores [backups](../how-to/back-up.md).

The commands on this page call a running server over HTTP. Some of them [follow \`axonserver-cli\`](#commands-of-axonserver-cli), so that scripts
work with either program.

Send commands that change the cluster to any admin node (a member of \`_admin\`), and commands that only list something to any node. Send
\`register-node\` to the node that is joining.

## Common options

Every command accepts \`-o\`, and those that call a server accept all of these options:`

const conventions = `Options that take a list accept either \`a,b\` or \`a b\`.

A duration is written as \`30s\`, \`5m\`, \`1h\` or \`7d\`. A time is either ISO 8601 with its zone, such as \`2026-03-01T14:30:00Z\`, or an age:
\`1h\` means one hour ago by this machine's clock. To resume an interrupted command, give it a fixed time or a token, because an age moves.

## JSON output

With \`-o json\`, standard output holds only JSON: one value, or one per line from a command that streams, such as \`events\` or \`start\`. A
command that has no data to show prints \`{"success":true,"message":"..."}\`. Warnings, progress and errors go to standard error as text.

## Confirmation

A command that destroys something asks you to type its name, or that of its context. Without a terminal it needs \`--yes\`, and otherwise
fails before it sends a request. \`--dry-run\` needs neither. Such a command refuses an empty value, which an unset variable would give to an
option, and every command refuses an empty \`--context\`, \`--into\`, \`--file\`, \`--since\`, \`--until\`, \`--aggregate\` or \`--tag\`.

## Commands of axonserver-cli

The commands that are marked *As in \`axonserver-cli\`* keep that program's names, options, output and exit codes. They therefore differ from
the rest:

* **In a script, they act without \`--yes\`**, even \`delete-context\`. Only those that delete a context's events ask at a terminal.
* \`-o json\` affects only lists and changes to plugins, and any other format means text.
* An empty option counts as absent.
* A usage error exits with 1, and an unknown or missing option also prints the help.

## Shell completion

| Shell | File | Line to add |
|---|---|---|
| bash | \`~/.bashrc\` | \`eval "$(myelin completion bash)"\` |
| zsh | \`~/.zshrc\`, after \`compinit\` | \`eval "$(myelin completion zsh)"\` |
| fish | \`~/.config/fish/config.fish\` | \`myelin completion fish \\| source\` |

With \`myelin\` on the \`PATH\`, Tab then completes commands, actions, options and file names. It calls no server and runs no plugin, so it
knows the names of plugins' commands, but not their options.

## In a node's directory

In the working directory of a running node, commands need no connection options. The node records its ports, context path and certificates
in \`myelin-endpoint.json\`, however it was configured. If the directory is read-only, as in a container, the file is in \`data\`.

* **TLS.** Commands trust exactly the certificate that the node serves, so they need no CA. If the node requires a client certificate, they
  present the node's own, provided that it is a PEM file, allows client authentication, and is from a CA that the port trusts.
* **Token.** Commands use the node's system token, if you may read its file. They never send it to another machine.
* **Your own token**, from \`-t\` or \`MYELIN_TOKEN\`, follows the file only if a node that runs as you or as root wrote it in this directory.
  Otherwise the command asks for \`-S\`, unless the file names port 8024. It then uses that port on \`localhost\`.
* **Options win**, and so do their environment variables. If \`-S\` or \`MYELIN_SERVER\` names another server, the file is not used.
* **Once the node has stopped**, commands without \`-S\` fail, instead of trying a port that another node may have. The
  exception is a node on port 8024 that has stopped normally, which removes its file.

The file is ignored if it is malformed or a link, if another machine wrote it, if you may not read it, if everyone may write it, or if it
belongs to neither you, root nor the owner of the directory. A copy of it can name a token or a key only inside
the directory. Without the file, commands use \`security/.token\`, unless it is a link or lies outside the directory.

\`start\`, \`config check\`, \`backup restore\` and the commands of plugins run the code that the directory's configuration names. Use them only
in a directory that you trust, and as the node's user.

## Where a token goes

Your token goes only to the cluster that the command addresses, and \`--from-token\` only to that of \`--from\`. Commands follow no HTTP
redirects. Over gRPC they move to the node that the cluster assigns, as applications do. The system token stays on its node, so with it,
\`append\`, \`erase\` or \`import\` must run on a node that serves the context.

Without \`-S\` and without a token of your own, a command addresses the port on this machine that the directory names. In a directory that
you do not trust, pass \`-S\` to a command that sends a secret or events, such as \`register-user\` or \`import\`.

## Control characters

Names and messages from applications and servers may contain characters that a terminal would obey. Commands print those as \`\\u001b\`, or
as \`_\` in a table. JSON keeps its exact values, and what \`export\` writes to a file or a pipe keeps its exact bytes.

## Errors and exit codes

A successful command exits with code 0. A failed command prints the reason to standard error, and exits with the HTTP status of the response.
Shells show that status modulo 256, so 400 appears as 144, 403 as 147, 404 as 148 and 503 as 247. The exit code is 1 if there was no response.
[Errors](errors.md) explains the error codes in brackets.

A usage error, such as an unknown option or a missing \`--yes\`, exits with 64. No command uses that code for a result.

List commands finish within 5 seconds even if a node hangs, and report the nodes that did not respond on standard error.`

function section({ name, summary, description, options, example, isAxonCompatible }) {
  const blocks = [
    `### ${name}`,
    `${summary[0].toUpperCase()}${summary.slice(1)}.${description === undefined ? '' : ` ${description}`}`,
    isAxonCompatible && '*As in `axonserver-cli`.*',
    options.length > 0 && optionList(options),
    `\`\`\`\nmyelin ${example}\n\`\`\``
  ]
  return blocks.filter(Boolean).join('\n\n')
}

function optionList(options) {
  return options
    .map(
      ({ flags, description, variable, isRequired }) =>
        `* \`${flags}\`${isRequired ? ' (required)' : ''}${variable ? ` or the environment variable \`${variable}\`` : ''}: ${description}`
    )
    .join('\n')
}
