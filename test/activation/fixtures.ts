import { definePlugin, type Hooks, type InterceptedMessage, type Plugin } from '../../src/plugin-api.js'

/** Returns a plugin whose interceptor has these hooks in every context in which it is active. */
export function intercepting(name: string, hooks: Hooks): Plugin {
  return definePlugin({ name, version: '1.0.0', kernel: '*', perContext: { intercept: () => hooks } })
}

/** Replaces text in the payload of a message. */
export function rewrite(message: InterceptedMessage, from: string, to: string): void {
  message.setPayload({ data: Buffer.from(message.payload.data.toString().replaceAll(from, to)) })
}
