import { BALANCING_STRATEGIES, STRATEGY_NAMES } from '../../../src/messaging/index.js'
import {
  ERROR_CODES,
  type ErrorCode,
  type ParameterDescription,
  type RouteDescription
} from '../../../src/wire/index.js'
import { COMPONENT, OF_COMPONENT } from './clients.js'
import {
  CHANGE_ERRORS,
  DONE,
  group,
  inPath,
  json,
  mapOf,
  ofAllNodes,
  optional,
  required,
  TEXT
} from './shapes.js'

const IDENTITY = [
  inPath('processor', 'Name of the event processor', 'orders'),
  required('context', 'Its context', 'default'),
  required('tokenStoreIdentifier', 'Its token store, as the lists show it; may be empty', '4e3b')
]
const STRATEGY = required(
  'strategy',
  '`threadNumber` spreads the segments evenly over the clients',
  'threadNumber'
)
/** The protocol's segment numbers are int32. */
const SEGMENT: ParameterDescription = {
  name: 'segment',
  in: 'path',
  description: 'Number of the segment',
  schema: { type: 'integer', minimum: 0, maximum: 2 ** 31 - 1 },
  example: 0
}
const LISTED = {
  name: 'orders',
  context: 'default',
  mode: 'Pooled Streaming',
  isStreaming: true,
  fullName: 'orders@4e3b',
  warnings: [{ message: 'Not all segments are claimed' }],
  tokenStoreIdentifier: '4e3b',
  freeThreadInstances: ['1@shop'],
  activeThreads: 1,
  canPause: true,
  canPlay: false,
  canSplit: true,
  canMerge: true,
  trackers: [
    {
      clientId: '1@shop',
      segmentId: 0,
      caughtUp: true,
      replaying: false,
      tokenPosition: 1199,
      errorState: '',
      onePartOf: 2
    }
  ]
}
const LIST_NOTE = 'A processor that is not streaming has no token store, segments or operations.'
const INSTRUCTION_ERRORS: readonly ErrorCode[] = [
  'AXONIQ-1004',
  'AXONIQ-1500',
  'AXONIQ-2800',
  'AXONIQ-6001',
  'AXONIQ-11000'
]

export const PROCESSORS = group('Event processors', {
  list: {
    summary: 'List all event processors',
    answers: { 200: ofAllNodes(LIST_NOTE, [{ ...LISTED, components: ['shop'], strategy: 'disabled' }]) }
  },
  ofComponent: {
    summary: 'List the event processors of an application',
    parameters: OF_COMPONENT,
    answers: { 200: ofAllNodes(LIST_NOTE, [LISTED]) }
  },
  clients: {
    summary: 'List the clients that run a processor',
    parameters: IDENTITY,
    answers: { 200: ofAllNodes('Their ids', ['1@shop']) }
  },
  strategies: {
    summary: 'List the strategies of balancing',
    answers: { 200: json('Name and label', BALANCING_STRATEGIES) }
  },
  strategiesOfComponent: {
    summary: 'See how the processors of an application are balanced',
    parameters: [COMPONENT, optional('context', 'Only those in this context')],
    answers: { 200: ofAllNodes('The strategy by `fullName`', mapOf('orders@4e3b', 'threadNumber')) }
  },
  strategy: {
    summary: 'See how a processor is balanced',
    parameters: [COMPONENT, ...IDENTITY],
    answers: { 200: json('Name and label of its strategy', BALANCING_STRATEGIES[1]) }
  },
  balance: {
    summary: 'Balance the segments of a processor once',
    details: 'An unknown strategy does nothing.',
    parameters: [...IDENTITY, STRATEGY],
    answers: { 200: DONE },
    errors: INSTRUCTION_ERRORS
  },
  keepBalanced: {
    summary: 'Keep the segments of a processor balanced',
    details:
      'The cluster stores the strategy, also for a processor that does not run yet. `disabled` and `default` switch it off.',
    parameters: [...IDENTITY, { ...STRATEGY, schema: { ...TEXT, enum: STRATEGY_NAMES } }],
    answers: { 200: DONE },
    errors: ['AXONIQ-1302', 'AXONIQ-2311', 'AXONIQ-2304', ...CHANGE_ERRORS]
  },
  pause: instruction('Pause a processor in all its clients', 'paused'),
  start: instruction('Start a processor in all its clients', 'started'),
  split: instruction('Split the largest segment', 'split'),
  merge: instruction('Merge the smallest segment with its other half', 'merged'),
  move: {
    ...instruction('Move a segment to another client', 'segment 0 moved'),
    parameters: [
      COMPONENT,
      ...IDENTITY,
      SEGMENT,
      required('target', 'Id of the client that gets it', '2@shop')
    ],
    errors: [...INSTRUCTION_ERRORS, 'AXONIQ-2801', 'AXONIQ-2802']
  }
})

function instruction(summary: string, done: string): RouteDescription {
  const success = { success: true, message: `processor orders ${done}` }
  const failures = INSTRUCTION_ERRORS.map(code => {
    const { httpStatus, summary } = ERROR_CODES[code]
    return [
      httpStatus,
      json('The operation has failed.', { success: false, message: `[${code}] ${summary}` })
    ]
  })
  return {
    summary,
    parameters: [COMPONENT, ...IDENTITY],
    answers: {
      200: json('The clients have done it.', success),
      202: json('The clients have got the instruction, and report no result.', success),
      ...Object.fromEntries(failures)
    },
    errors: INSTRUCTION_ERRORS
  }
}
