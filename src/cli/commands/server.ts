import { InvalidArgumentError } from 'commander'
import { type CommandRegistrar, type DemoRequest, USAGE_EXIT_CODE } from '../environment.js'

export const registerStartCommand: CommandRegistrar = (program, environment, finish) => {
  program
    .command('start')
    .summary('start the server')
    .description(
      'Starts the server. Any property can be set as an argument, such as --axoniq.axonserver.port=8124 or -Daxoniq.axonserver.port=8124.'
    )
    .usage('[--loopback] [--explain] [--<property>=<value> ...] [-D<property>=<value> ...]')
    .argument('[properties...]')
    .option('--loopback', 'listen on 127.0.0.1 only, unless the configuration sets a bind address')
    .option('--explain', 'print the duration of each startup step, and the stack trace on failure')
    .allowUnknownOption()
    .action(async (args: string[], { explain = false, loopback = false }: Record<string, boolean>) => {
      const { properties, others } = splitArguments(args)
      if (others.length > 0) {
        environment.printError(unexpectedArgumentMessage('start', others[0]!))
        finish(USAGE_EXIT_CODE)
      } else finish(await environment.startServer({ argv: properties, explain, loopback }))
    })
}

export const registerDemoCommand: CommandRegistrar = (program, environment, finish) => {
  program
    .command('demo')
    .summary('start a temporary node with a sample application')
    .description(
      'Starts a node in a temporary directory, runs a sample application against it, and prints the URL of the dashboard. It ignores your configuration. Ctrl-C stops it and removes its data.'
    )
    .option('--http-port <port>', 'port of the dashboard (default: 8024, or else a free one)', parsePort)
    .option('--grpc-port <port>', 'port for applications (default: 8124, or else a free one)', parsePort)
    .option('--bind-address <address>', 'address of both ports. The demo has no access control', '127.0.0.1')
    .action(async (request: DemoRequest) => finish(await environment.runDemo(request)))
}

function parsePort(text: string): number {
  if (/^\d+$/.test(text) && Number(text) <= 65_535) return Number(text)
  throw new InvalidArgumentError('A port is a number from 0 to 65535.')
}

export const registerConfigCommand: CommandRegistrar = (program, environment, finish) => {
  program
    .command('config')
    .summary('check the configuration')
    .description('Checks the configuration.')
    .command('check')
    .summary('validate the configuration without starting the server')
    .description(
      'Reads the configuration and loads the configured plugins without starting them. Prints the properties that are set, their sources, and any errors or warnings. The exit code is 1 if there are any errors or warnings.'
    )
    .usage('[FILE] [--<property>=<value> ...]')
    .argument('[file]', 'read this file instead of the default locations')
    .argument('[properties...]')
    .allowUnknownOption()
    .action(async (file: string | undefined, args: string[]) => {
      const { properties, others } = splitArguments([...(file === undefined ? [] : [file]), ...args])
      if (others.length > 1) {
        environment.printError(unexpectedArgumentMessage('config check', others[1]!))
        finish(USAGE_EXIT_CODE)
        return
      }
      const { text, exitCode } = await environment.checkServer(properties, others[0])
      environment.print(text)
      finish(exitCode)
    })
}

/** Separates the properties on a command line (`--name=value`, `--name` or `-Dname=value`) from all other arguments. */
function splitArguments(args: readonly string[]): Record<'properties' | 'others', string[]> {
  const isProperty = (arg: string) => /^(--[A-Za-z]|-D[^=])/.test(arg)
  return { properties: args.filter(isProperty), others: args.filter(arg => !isProperty(arg)) }
}

function unexpectedArgumentMessage(command: string, argument: string): string {
  return `error: unexpected argument ${argument} for myelin ${command}. Specify properties as --name=value.\n`
}
