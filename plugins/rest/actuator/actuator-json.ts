import type { FastifyReply, FastifyRequest } from 'fastify'

export const ACTUATOR_JSON = 'application/vnd.spring-boot.actuator.v3+json'

/** Uses the content type of Spring Boot's actuator, or plain JSON on request. Sends bytes, because Fastify adds a charset for texts. */
export function sendActuatorJson(request: FastifyRequest, reply: FastifyReply, json: string): FastifyReply {
  const asksForPlain = /(^|[,\s])application\/json\b/i.test(request.headers.accept ?? '')
  return reply.type(asksForPlain ? 'application/json' : ACTUATOR_JSON).send(Buffer.from(json))
}
