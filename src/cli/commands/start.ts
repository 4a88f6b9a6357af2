import { type CommandRegistrar, USAGE_EXIT_CODE } from '../environment.js'
import { splitArguments, unexpectedArgumentMessage } from '../properties.js'

export const registerStartCommand: CommandRegistrar = (program, environment, finish) => {
  program
    .command('start')
    .summary('start the server')
    .description(
      'Starts the server. Any property can be set as an argument, such as --axoniq.axonserver.port=8124 or -Daxoniq.axonserver.port=8124.'
    )
    .usage('[--explain] [--<property>=<value> ...] [-D<property>=<value> ...]')
    .argument('[properties...]')
    .option('--explain', 'print the duration of each startup step, and the stack trace on failure')
    .allowUnknownOption()
    .action(async (args: string[], { explain = false }: { explain?: boolean }) => {
      const { properties, others } = splitArguments(args)
      if (others.length > 0) {
        environment.printError(unexpectedArgumentMessage('start', others[0]!))
        finish(USAGE_EXIT_CODE)
      } else finish(await environment.startServer({ argv: properties, explain }))
    })
}
