/** Appends until it is killed, and prints the offset and the value of each resolved append. */
import { writeSync } from 'node:fs'
import { openLog } from '../../src/index.ts'

const [dir = '', run = '0'] = process.argv.slice(2)
const log = await openLog(dir, { sync: Number(run) % 3 !== 0, config: { 'segment.bytes': 50_000 } })
let serial = 0
const write = async () => {
  do {
    const value = `${run}.${serial++}`
    const { firstOffset } = await log.append([{ value }, { value: value.repeat(40) }])
    writeSync(1, `${firstOffset} ${value}\n`)
  } while (run !== 'once')
}
await Promise.all([write(), write(), write(), write()])
