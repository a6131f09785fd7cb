// Preloaded with --expose-internals, this prints the stack of each fast call that gets an array in V8's heap: see
// src/base/platform/allocation.ts.
const buffer = require('node:buffer')
const { writeSync } = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')
const { internalBinding } = require('internal/test/binding')

const { arrayBufferViewHasBuffer } = internalBinding('util')
const isInHeap = (value) =>
  ArrayBuffer.isView(value) && value.byteLength > 0 && !arrayBufferViewHasBuffer(value)

for (const [owner, names] of [
  [Buffer.prototype, 'copy equals compare indexOf lastIndexOf includes write'],
  [Buffer.prototype, 'utf8Write latin1Write asciiWrite'],
  [Buffer, 'compare'],
  [buffer, 'isUtf8 isAscii'],
  [require('node:crypto'), 'timingSafeEqual'],
  [require('node:zlib'), 'crc32 crc32c'],
]) {
  for (const name of names.split(' ')) {
    const call = owner[name]
    owner[name] = function (...values) {
      if ([this, ...values].some(isInHeap)) writeSync(2, `${new Error(`${name} in heap`).stack}\n`)
      return call.apply(this, values)
    }
  }
}
syncBuiltinESMExports()
