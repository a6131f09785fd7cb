// Prints orders as JSON lines with avsc or protobufjs alone. It is plain JavaScript, so that no
// compiler adds to its time. Each value in the file has its length before it, in two bytes.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'

const CHUNK_LENGTH = 64 * 1024

const DECODERS = {
  async avro(schema) {
    const type = (await import('avsc')).default.Type.forSchema(JSON.parse(schema))
    return (bytes) => {
      const order = type.fromBuffer(bytes)
      order.amount = (order.amount.readIntBE(0, order.amount.length) / 100).toFixed(2)
      return order
    }
  },
  async protobuf(schema) {
    const type = (await import('protobufjs')).default.parse(schema).root.lookupType('Order')
    const options = { longs: Number, enums: String, defaults: true }
    return (bytes) => type.toObject(type.decode(bytes), options)
  },
}

const [format, schemaFile, valuesFile] = process.argv.slice(2)
const decode = await DECODERS[format](readFileSync(schemaFile, 'utf8'))
const values = readFileSync(valuesFile)
for (let at = 0; at < values.length;) {
  let lines = ''
  while (at < values.length && lines.length < CHUNK_LENGTH) {
    const end = at + 2 + values.readUInt16BE(at)
    lines += `${JSON.stringify(decode(values.subarray(at + 2, end)))}\n`
    at = end
  }
  if (!process.stdout.write(lines)) await once(process.stdout, 'drain')
}
