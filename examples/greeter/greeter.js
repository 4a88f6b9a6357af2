import { ServerError } from 'myelin/plugin'
import { decodeText, encodeText } from './text-message.js'

const nameLengthMax = 100

export class Greeter {
  #greeted = 0
  #refused = 0
  #phrase

  constructor(phrase) {
    this.#phrase = phrase
  }

  /** Implements `example.Greeter`; see greeter.proto. */
  service() {
    return {
      methods: [
        {
          path: '/example.Greeter/Greet',
          kind: 'unary',
          anyContext: true,
          // With access control enabled, any authenticated caller may use this method.
          operation: 'AUTHENTICATED',
          // A greeting changes nothing, so the audit log need not record it.
          audit: false,
          handle: (request, call) => this.#greet(request, call)
        }
      ]
    }
  }

  health() {
    return { name: 'greeter', check: () => ({ status: 'UP', details: { greeted: this.#greeted } }) }
  }

  metrics() {
    return {
      measurements: () => [this.#counter('answered', this.#greeted), this.#counter('refused', this.#refused)]
    }
  }

  #greet(request, call) {
    const name = decodeText(request)
    if (name === undefined || name === '' || name.length > nameLengthMax) {
      this.#refused++
      call.fail(new ServerError('AXONIQ-0001', `The name must be 1 to ${nameLengthMax} characters long.`))
      return
    }
    this.#greeted++
    call.reply(encodeText(`${this.#phrase}, ${name}!`))
  }

  #counter(outcome, value) {
    return {
      name: 'example.greeter.calls',
      kind: 'counter',
      description: 'Number of calls to the greeter.',
      tags: { outcome },
      value
    }
  }
}
