'use strict'
module.exports = require('./load.cjs')('../dist/operations/index.js')
