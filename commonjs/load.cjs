'use strict'
const { runInThisContext } = require('node:vm')

/**
 * Loads a module of `dist` with Node's own `require`, which can load ES modules. Jest replaces `require`,
 * `node:module` and `process` in its tests with versions that cannot, so the real `process` is taken from the main
 * context. A broker then also runs outside Jest's sandbox, where fake timers do not reach it.
 *
 * A bundler could not follow this, so the condition `module` of package.json leads it straight to `dist`.
 */
module.exports = runInThisContext('process')
  .getBuiltinModule('node:module')
  .createRequire(__filename)
