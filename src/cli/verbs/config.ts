import { describeStray, splitArguments } from '../properties.js'
import { USAGE_EXIT_CODE, type Verb } from '../verb.js'

export const config: Verb = (program, surroundings, finish) => {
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
        surroundings.printError(describeStray('config check', others[1]!))
        finish(USAGE_EXIT_CODE)
        return
      }
      const { text, exitCode } = await surroundings.checkServer(properties, others[0])
      surroundings.print(text)
      finish(exitCode)
    })
}
