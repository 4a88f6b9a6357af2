import { ApplicationProcess } from '../support/application-process.js'
import { JAVA_OPTIONS } from '../support/java-project.js'

export type Properties = Readonly<Record<string, string>>

/** The type of the event that a booking stores. Later versions of the framework leave out the enclosing class. */
export const BOOKED_TYPES = ['myelin.axon.programs.Shows$Booked', 'myelin.axon.programs.Booked']

const START_MS = 60_000

/** A JVM that runs `myelin.axon.programs.BoxOffice`, whose Javadoc lists the calls. */
export class BoxOffice extends ApplicationProcess {
  constructor(classPath: string, ...options: string[]) {
    super([
      'java',
      ...JAVA_OPTIONS,
      '-Xmx256m',
      ...options,
      '-cp',
      classPath,
      'myelin.axon.programs.BoxOffice'
    ])
  }

  /** Starts the application, in place of the previous one. Resolves with `ok started` or `failed REASON`. */
  start(properties: Properties): Promise<string> {
    return this.call(['start', ...Object.entries(properties).map(pair => pair.join('='))], START_MS)
  }
}
