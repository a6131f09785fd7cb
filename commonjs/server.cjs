'use strict'
module.exports = require('./load.cjs')('../dist/server/index.js')
