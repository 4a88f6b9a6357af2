import { type CommandRegistrar, USAGE_EXIT_CODE } from '../environment.js'
import { splitArguments, unexpectedArgumentMessage } from '../properties.js'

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
