/**
 * Applications that have the same messages and follow the same requests, each on another client. A Java peer reads the line
 * `ID VERB ARGUMENTS`, separated by tabs, and prints `=ID ANSWER`. Requests may overlap.
 *
 * | Request | Effect |
 * |---|---|
 * | `start SERVERS CONTEXT STORAGE ROLE`, `stop` | Runs a `caller`, a `handler`, or a processor if the role is the JDBC URL of its tokens |
 * | `quote OUTCOME`, `locate KEY`, `send-deposit ACCOUNT CENTS`, `emit UPDATE` | Sends a command |
 * | `price OUTCOME`, `name`, `prices COUNT`, `names`, `stream-prices COUNT`, `stream-name` | Sends a query |
 * | `watch-price OUTCOME`, `watch-name` | Starts a subscription query |
 * | `initial-names` | Subscribes, and returns the initial result as one list. Only for version 4 |
 * | `received` | Lists what the latest subscription query or processor has received |
 * | `deposit ACCOUNT CENTS`, `history ACCOUNT` | Loads an entity, and appends an event or lists its events |
 * | `sql URL STATEMENT` | Changes a database. Only for version 5 |
 *
 * An answer is a value as Java prints it, or `CLASS(CODE): MESSAGE` for an error, where the code is from its details.
 */
import { join } from 'node:path'
import { buildConnector, CONNECTOR } from '../../support/axon-connector.js'
import { ClientProgram } from '../../support/client-program.js'
import { JAVA_OPTIONS, javaProject } from '../../support/java-project.js'
import { until } from '../../support/until.js'

export interface Peer {
  ask(verb: string, ...args: (string | number)[]): Promise<string>
}

const PACKAGE = 'myelin.axon.programs.interop'

/** Returns the name of a message in `Api.java`. */
export function nameOf(message: string): string {
  return `${PACKAGE}.Api$${message}`
}

export class JavaPeer implements Peer {
  readonly #program: ClientProgram
  #requests = 0

  private constructor(classPath: string, ...args: string[]) {
    const options = [...JAVA_OPTIONS, '-Dstdout.encoding=UTF-8', '-cp', classPath]
    this.#program = new ClientProgram(['java', ...options, `${PACKAGE}.Peer`, ...args])
  }

  static async onOurConnector(): Promise<JavaPeer> {
    return new JavaPeer(await buildConnector())
  }

  static async onVersion4(): Promise<JavaPeer> {
    return new JavaPeer(await javaProject('framework'))
  }

  /** Runs the same classes as `onOurConnector`, with the libraries of 5.0 instead of ours. */
  static async onVersion5(): Promise<JavaPeer> {
    await buildConnector()
    const classPath = `${await javaProject('framework5')}:${join(CONNECTOR, 'target', 'test-classes')}`
    return new JavaPeer(classPath, 'myelin.compat.interop.FormerConnector')
  }

  async ask(verb: string, ...args: (string | number)[]): Promise<string> {
    const id = ++this.#requests
    const answer = new RegExp(`^=${id} (.*)\n`, 'm')
    this.#program.send([id, verb, ...args].join('\t'))
    await until(`${verb} is answered`, () => answer.test(this.#program.output)).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.#program.output.slice(-5000)}`)
    })
    return answer.exec(this.#program.output)![1]!
  }

  async end(): Promise<void> {
    await this.#program.end(0)
  }
}
