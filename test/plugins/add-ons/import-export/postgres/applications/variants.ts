import type { Build } from './programs.js'

export interface Variant {
  readonly build: Build
  readonly store: keyof typeof QUERIES
  readonly serializer: 'jackson' | 'default-typing' | 'xstream'
  /** Each instance reserves 50 indexes, so the index contradicts the order of events, and every processor has to catch up before a move. */
  readonly reservesIndexes?: boolean
  /** The processor `lagging` has its token and its table in a second database. */
  readonly hasSecondDatabase?: boolean
}

/** Reads each store's tables with the same column names. */
export const QUERIES = {
  jpa: {
    events:
      'SELECT global_index::int AS index, aggregate_identifier AS aggregate, sequence_number AS sequence FROM domain_event_entry',
    tokens: 'SELECT processor_name AS processor, lo_get(token) AS token, owner, timestamp FROM token_entry',
    letters: 'SELECT token_type AS type FROM dead_letter_entry',
    sagas: 'SELECT FROM saga_entry'
  },
  jdbc: {
    events:
      'SELECT globalindex::int AS index, aggregateidentifier AS aggregate, sequencenumber AS sequence FROM domainevententry',
    tokens: 'SELECT processorname AS processor, token, owner, timestamp FROM tokenentry',
    letters: 'SELECT tokentype AS type FROM deadletterentry',
    sagas: 'SELECT FROM sagaentry'
  },
  'jpa-5': {
    events:
      'SELECT globalindex::int AS index, aggregateidentifier AS aggregate, aggregatesequencenumber AS sequence FROM aggregateevententry',
    tokens: 'SELECT processorname AS processor, lo_get(token) AS token, owner, timestamp FROM tokenentry',
    letters: undefined,
    sagas: 'SELECT FROM shipping'
  }
}
