// Delegates to the real package, which npm installs underneath this one, to find the prebuilt binary for this platform.
module.exports = require('node-gyp-build')
