// Loads the prebuilt binary of a storage engine. The build also copies this file into dist/engines.
const { constants } = require('node:os')
const { basename } = require('node:path')
// The real package, which npm installs underneath this one, finds the binary for this platform.
const load = require('node-gyp-build')

// Only glibc has RTLD_DEEPBIND.
const { RTLD_DEEPBIND, RTLD_LAZY } = constants.dlopen

/**
 * The binary of `rocksdb` has its own copy of `std::regex`, built for an older C++ ABI. The `node` executable exports the same symbols, and
 * the process aborts if the binary gets those. RTLD_DEEPBIND makes it prefer its own (ADR 2).
 */
module.exports = directory => {
  if (basename(directory) !== 'rocksdb' || RTLD_DEEPBIND === undefined) return load(directory)
  const addon = { exports: {} }
  process.dlopen(addon, load.resolve(directory), RTLD_LAZY | RTLD_DEEPBIND)
  return addon.exports
}
