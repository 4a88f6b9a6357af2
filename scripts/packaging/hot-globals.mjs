// Injected into the server's bundle. Node.js defines these globals as getters, which V8 would call on every use.
export const { Buffer, performance } = globalThis
