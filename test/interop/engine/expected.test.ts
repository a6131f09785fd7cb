import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import Dump from '../../../src/commands/dump.ts'
import { expectedBatches, expectedDump } from '../../support/expected.ts'
import { copyFixture, PARTITIONS } from '../../support/fixtures.ts'
import { JUDGE, KafkaOracle } from '../../support/kafka/oracle.ts'
import { runCommand } from '../../support/run-command.ts'

/**
 * Checks that the files of `fixtures/expected` are exactly what Kafka reports for the fixtures today, and that `dump` prints
 * what the tool of the judge's release prints.
 */

let oracle: KafkaOracle

beforeAll(async () => {
  oracle = await KafkaOracle.start()
})

afterAll(() => oracle.close())

describe.each(PARTITIONS)('$path', ({ path }) => {
  it('is read by Kafka as expected/ has it', async () => {
    const dir = copyFixture(path) // to read a file, Kafka opens it for writing
    const counts = new Map<string, number>()
    for (const name of readdirSync(dir).filter((file) => file.endsWith('.log'))) {
      const { batches } = await oracle.ask({ cmd: 'parse', file: join(dir, name) })
      const expected = expectedBatches(path).filter((batch) => batch.segment === name)
      const found = batches as Record<string, unknown>[]
      counts.set(name, found.length)
      expect(
        found.map((batch) => [batch['baseOffset'], batch['sizeInBytes'], batch['crc']]),
      ).toEqual(expected.map((batch) => [Number(batch.baseOffset), batch.sizeInBytes, batch.crc]))
      expect(
        found.map((batch) => batch['records'] as { key: unknown; value: unknown }[]).flat(),
      ).toMatchObject(
        expected.flatMap((batch) =>
          batch.records.map(({ key, value, offset, timestamp }) => ({
            key,
            value,
            offset: Number(offset),
            timestamp: Number(timestamp),
          })),
        ),
      )
    }
    expect([...counts.values()].reduce((sum, count) => sum + count, 0)).toBe(
      expectedBatches(path).length,
    )
  })

  it('is dumped by Kafka as dump --kafka-version prints it, and expected/ has it of 4.1.0', async () => {
    const dir = copyFixture(path)
    const decoder = /__(\w+)-0$/.exec(path)?.[1]
    const flags =
      decoder === undefined
        ? []
        : [
            {
              cluster_metadata: '--cluster-metadata-decoder',
              consumer_offsets: '--offsets-decoder',
              transaction_state: '--transaction-log-decoder',
            }[decoder] ?? '',
          ]
    for (const [name, text] of expectedDump(path)) {
      const logFlags = name.endsWith('.log')
        ? ['--deep-iteration', '--print-data-log', ...flags]
        : []
      const { output } = await oracle.ask({
        cmd: 'dump',
        args: ['--files', join(dir, name), ...logFlags],
      })
      const options = ['--format', 'kafka', '--print-data-log', '--kafka-version', JUDGE]
      const { stdout } = await runCommand(Dump, [join(dir, name), ...options])
      expect(stdout.split('\n')).toEqual(String(output).split('\n'))
      if (JUDGE === '4.1.0') expect(String(output).replaceAll(`${dir}/`, '')).toBe(text)
    }
  })
})
