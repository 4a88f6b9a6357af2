import { group, inPath, mapOf, ofAllNodes, optional, orNull, required, text } from './shapes.js'

export const COMPONENT = inPath('component', 'Name of the application', 'shop')
export const OF_COMPONENT = [
  COMPONENT,
  required('context', 'Names of contexts, joined by commas; empty or `null` for all', 'default')
]

const CLIENT_LIST = ofAllNodes('One entry for each connection to a context', [
  {
    name: '1@shop',
    componentName: 'shop',
    context: 'default',
    axonServerNode: 'node-1',
    tags: mapOf('region', 'eu')
  }
])
const STREAM_IDS = mapOf('1@shop.4e3b', '1@shop.default')
const STREAM = '1@shop.4e3b.default'
const SUBSCRIPTIONS = ofAllNodes('Counted since the nodes started', {
  totalSubscriptions: 12,
  activeSubscriptions: 2,
  updates: 40
})
const HANDLED = { clientId: '1@shop', context: 'default', componentName: 'shop', count: 1200 }

export const CLIENTS = group('Clients', {
  list: { summary: 'List the connected clients', answers: { 200: CLIENT_LIST } },
  instances: {
    summary: 'List the clients of an application',
    parameters: OF_COMPONENT,
    answers: { 200: CLIENT_LIST }
  },
  streams: {
    summary: 'List the open streams of clients',
    answers: {
      200: ofAllNodes('Client and context, by the id of the stream', {
        PLATFORM: STREAM_IDS,
        COMMAND: STREAM_IDS,
        QUERY: STREAM_IDS
      })
    }
  },
  components: {
    summary: 'List the connected applications',
    parameters: [optional('for-context', 'Only those in this context')],
    answers: {
      200: ofAllNodes('Sorted by first node, then by name', [
        { name: 'shop', instances: 2, contexts: ['default'], connectedTo: ['node-1'] }
      ])
    }
  },
  reconnect: {
    summary: 'Ask a client to reconnect',
    parameters: [
      required('client', 'Id of the client', '1@shop'),
      optional('context', 'Its context; required with access control')
    ],
    answers: { 200: text('Says whether the client was found.', '1@shop: requested reconnect') }
  }
})

export const COMMANDS = group('Commands', {
  handlers: {
    summary: 'List the handlers of commands',
    answers: {
      200: ofAllNodes('`proxy` is the node of the handler; null for the asked one.', [
        { client: STREAM, component: 'shop', proxy: orNull('node-2'), commands: ['PlaceOrder'] }
      ])
    }
  },
  ofComponent: {
    summary: 'List the commands that an application handles',
    parameters: OF_COMPONENT,
    answers: { 200: ofAllNodes('Sorted by name', [{ name: 'PlaceOrder' }]) }
  },
  queues: {
    summary: 'Count the commands that wait for each handler',
    answers: { 200: ofAllNodes('One entry for each stream', [{ client: STREAM, count: 3 }]) }
  },
  count: {
    summary: 'Count the commands that are not answered yet',
    answers: { 200: ofAllNodes('Their number', 3) }
  },
  metrics: {
    summary: 'Count the answered commands',
    answers: {
      200: ofAllNodes('One entry for each command and handler', [{ command: 'PlaceOrder', ...HANDLED }])
    }
  }
})

export const QUERIES = group('Queries', {
  handlers: {
    summary: 'List the handlers of queries',
    answers: {
      200: ofAllNodes('Sorted by query', [
        { query: 'FindOrder', resultNames: ['Order'], components: [{ component: 'shop', clients: [STREAM] }] }
      ])
    }
  },
  ofComponent: {
    summary: 'List the queries that an application handles',
    parameters: OF_COMPONENT,
    answers: { 200: ofAllNodes('Sorted by name', [{ name: 'FindOrder', responseTypes: ['Order'] }]) }
  },
  subscriptions: {
    summary: 'Count the subscription queries that an application has started',
    parameters: OF_COMPONENT,
    answers: { 200: SUBSCRIPTIONS }
  },
  subscriptionsOfQuery: {
    summary: 'Count the subscriptions of all applications to one query',
    parameters: [...OF_COMPONENT, inPath('query', 'Name of the query', 'FindOrder')],
    answers: { 200: SUBSCRIPTIONS }
  },
  metrics: {
    summary: 'Count the answered queries',
    answers: {
      200: ofAllNodes('One entry for each query and handler', [
        { queryDefinition: { queryName: 'FindOrder', context: 'default' }, ...HANDLED }
      ])
    }
  }
})
