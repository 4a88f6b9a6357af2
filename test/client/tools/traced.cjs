// Appends an event to the node at SERVER with OpenTelemetry enabled, and returns the names of the spans.
const {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor
} = require('@opentelemetry/sdk-trace-node')

module.exports = async ({ connect }) => {
  const exporter = new InMemorySpanExporter()
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register()
  const client = await connect({ servers: [process.env.SERVER] })
  await client.events.append([{ type: 'Traced' }])
  await client.close()
  return exporter.getFinishedSpans().map(({ name }) => name)
}
