import { describeStray, splitArguments } from '../properties.js'
import { USAGE_EXIT_CODE, type Verb } from '../verb.js'

export const config: Verb = (program, surroundings, finish) => {
  program
    .command('config')
    .summary('check the configuration')
    .description('Checks the configuration.')
    .command('check')
    .summary('check the configuration as a start would')
    .description(
      'Reads the configuration as a start would, loads the plugins that it names without starting them, and prints which properties are set, where, and what is wrong. The exit code is 1 if anything is wrong.'
    )
    .usage('[FILE] [--<property>=<value> ...]')
    .argument('[file]', 'read this file instead of those in the usual places')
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
