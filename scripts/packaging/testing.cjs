// `myelin/testing` for CommonJS. Jest replaces `require` with a loader that cannot run the server's ES modules, so this file gets Node's
// own from outside Jest's sandbox. That also keeps a test's mocks and fake timers away from the server.
const { createRequire } = require('node:vm').runInThisContext('process').getBuiltinModule('node:module')

module.exports = createRequire(__filename)('./testing.js')
