import { cpSync, readdirSync } from 'node:fs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { COMPRESSION_TYPES } from '../../../src/records/compression.ts'
import { logFiles, newDir, opened } from '../../open-log/opened.ts'
import { KafkaOracle } from '../../support/kafka/oracle.ts'

const NOW = 1_700_000_000_000
const config = { 'internal.segment.bytes': '4096', 'index.interval.bytes': '256' }
const RECORDS = Array.from({ length: 300 }, (_, n) => ({
  timestamp: NOW + (n % 9 === 0 ? -n : n),
  key: n % 5 === 0 ? null : `schlüssel-${n % 40}`,
  value: n % 11 === 0 ? null : Buffer.alloc(n % 70, n),
  headers: n % 4 === 0 ? { trace: `${n}`, none: null } : {},
}))
const base64 = (field: string | Buffer | null) =>
  field === null ? null : Buffer.from(field).toString('base64')

let oracle: KafkaOracle
beforeAll(async () => {
  oracle = await KafkaOracle.start()
})
afterAll(() => oracle.close())

it.each(COMPRESSION_TYPES)(
  'Kafka opens and reads what openLog writes with %s',
  async (compression) => {
    const { log, dir } = await opened(newDir(), { compression, config })
    for (let at = 0; at < 400; at += 5) void log.append(RECORDS.slice(at % 300, (at % 300) + 5))
    await log.truncate({ toOffset: 290 })
    await log.append(RECORDS.slice(290))
    const unclosed = newDir()
    cpSync(dir, unclosed, { recursive: true })
    await log.close()
    for (const each of [dir, unclosed]) {
      const state = await oracle.ask({
        cmd: 'open',
        dir: each,
        now: NOW,
        config,
        cleanShutdown: each === dir,
      })
      await oracle.ask({ cmd: 'close' })
      expect(state).toMatchObject({
        logEndOffset: 300,
        leaderEpochs: [{ epoch: 0, startOffset: 0 }],
      })
      const batches: { records: object[] }[] = []
      for (const file of logFiles(each))
        batches.push(...((await oracle.ask({ cmd: 'parse', file }))['batches'] as typeof batches))
      expect(logFiles(each).length).toBeGreaterThan(2)
      expect(batches).toMatchObject(Array(59).fill({ compression, valid: true }))
      expect(
        batches.flatMap(({ records }) => records).map((record) => ({ headers: [], ...record })),
      ).toMatchObject(
        RECORDS.map(({ timestamp, key, value, headers }, offset) => ({
          ...{ offset, timestamp, key: base64(key), value: base64(value) },
          headers: Object.entries(headers).map(([name, text]) => [name, base64(text)]),
        })),
      )
    }
  },
)

it.each([true, false])(
  'Kafka opens a log that has kafkats-checkpoint, clean %s',
  async (cleanShutdown) => {
    const { log, dir } = await opened(newDir(), { config })
    for (const record of RECORDS) void log.append(record)
    await log.deleteRecords({ beforeOffset: 150 })
    await log.close()
    expect(readdirSync(dir)).toContain('kafkats-checkpoint')
    expect(await oracle.ask({ cmd: 'open', dir, now: NOW, config, cleanShutdown })).toMatchObject({
      logEndOffset: 300,
    })
    await oracle.ask({ cmd: 'close' })
    expect((await opened(dir, { config })).log.logStartOffset).toBe(150n)
  },
)
