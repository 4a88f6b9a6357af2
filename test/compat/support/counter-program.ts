import { ClientProgram } from '../../support/client-program.js'
import { JAVA_OPTIONS } from '../../support/java-project.js'

/** Starts the `Counter` application of Axon Framework 4 or 5. */
export function counterProgram(classPath: string, ...args: string[]): ClientProgram {
  return new ClientProgram([
    'java',
    ...JAVA_OPTIONS,
    '-cp',
    classPath,
    'myelin.compat.counter.Counter',
    ...args
  ])
}
