import type { Test } from 'tap'
import type { Client, ClientOptions } from '../../../src/client/index.js'

/** Creates a client that is closed after the test. Unless it has an `onError`, any retry of a stream fails the test. */
export type OpenClient = (t: Test, kind?: 'classic' | 'dcb', options?: ClientOptions) => Promise<Client>
