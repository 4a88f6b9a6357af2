// The real package, which npm installs below this one, finds the prebuilt file for this machine.
module.exports = require('node-gyp-build')
