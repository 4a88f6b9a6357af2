import type { NamedCommand } from '../cli-command.js'
import type { CliEnvironment } from '../environment.js'
import { type ParsedArguments, UsageError } from '../options.js'

/** Returns `start`, `demo` and `config check`. */
export function serverCommands(environment: CliEnvironment): NamedCommand[] {
  const common = { group: 'Server', isLocal: true }
  return [
    {
      ...common,
      name: 'start',
      summary: 'start the server',
      description: 'With -o json, it logs in JSON.',
      operands: {
        usage: '[properties...]',
        description: 'any property, such as --axoniq.axonserver.port=8124 or -Daxoniq.axonserver.port=8124'
      },
      options: [
        {
          flags: '--loopback',
          description: 'listen on 127.0.0.1 only, unless the configuration sets a bind address'
        },
        {
          flags: '--explain',
          description: 'print the duration of each startup step, and the stack trace on failure'
        }
      ],
      takesProperties: true,
      async run(args, { isJson }) {
        const { properties } = splitOperands(args, 0)
        const argv = isJson
          ? [...properties.filter(one => !one.startsWith('--logging.format=')), '--logging.format=json']
          : properties
        const request = { argv, explain: args.has('explain'), loopback: args.has('loopback') }
        return { text: '', exitCode: await environment.startServer(request) }
      }
    },
    {
      ...common,
      name: 'demo',
      summary: 'start a temporary node with a sample application',
      description:
        'Prints the URL of the dashboard. The node runs in a temporary directory, and ignores your configuration. Ctrl-C stops it and removes its data.',
      options: [
        {
          flags: '--http-port <port>',
          description: 'port of the dashboard (default: 8024, or else a free one)'
        },
        {
          flags: '--grpc-port <port>',
          description: 'port for applications (default: 8124, or else a free one)'
        },
        {
          flags: '--bind-address <address>',
          description: 'address of both ports (default: 127.0.0.1). The demo has no access control'
        }
      ],
      async run(args, { isJson }) {
        const [httpPort, grpcPort] = [parsePort(args, 'http-port'), parsePort(args, 'grpc-port')]
        const bindAddress = args.nonEmpty('bind-address', '127.0.0.1')
        return { text: '', exitCode: await environment.runDemo({ httpPort, grpcPort, bindAddress, isJson }) }
      }
    },
    {
      ...common,
      name: 'config check',
      summary: 'validate the configuration without starting the server',
      description:
        'Reads the configuration and loads the configured plugins without starting them. Prints the properties that are set, their sources, and any errors or warnings. The exit code is 1 if there are any errors or warnings.',
      operands: {
        usage: '[file-and-properties...]',
        description: 'a file to read instead of the default locations, and any property as --name=value'
      },
      takesProperties: true,
      async run(args, { isJson }) {
        const { properties, others } = splitOperands(args, 1)
        const { text, report, exitCode } = await environment.checkServer(properties, others[0])
        return { text: isJson ? `${JSON.stringify(report)}\n` : text, exitCode }
      }
    }
  ]
}

function parsePort(args: ParsedArguments, name: string): number | undefined {
  const port = args.integer(name)
  if (port === undefined || port <= 65_535) return port
  throw new UsageError(`--${name} must be a number from 0 to 65535`)
}

/** Separates the properties (`--name=value`, `--name` or `-Dname=value`) from at most `othersMax` other operands. */
function splitOperands({ operands }: ParsedArguments, othersMax: number) {
  const isProperty = (operand: string) => /^(--[A-Za-z]|-D[^=])/.test(operand)
  const others = operands.filter(operand => !isProperty(operand))
  const stray = others.find(operand => operand.startsWith('-')) ?? others[othersMax]
  if (stray !== undefined)
    throw new UsageError(`unexpected argument ${stray}. Specify properties as --name=value`)
  return { properties: operands.filter(isProperty), others }
}
