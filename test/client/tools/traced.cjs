// Appends an event to the node at SERVER with OpenTelemetry enabled, and returns the names of the spans.
const { trace } = require('@opentelemetry/api')
const { InMemorySpanExporter, TracerProvider, SimpleSpanProcessor } = require('@opentelemetry/sdk-trace')

module.exports = async ({ connect }) => {
  const exporter = new InMemorySpanExporter()
  trace.setGlobalTracerProvider(
    new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] })
  )
  const client = await connect({ servers: [process.env.SERVER] })
  await client.events.append([{ type: 'Traced' }])
  await client.close()
  return exporter.getFinishedSpans().map(({ name }) => name)
}
