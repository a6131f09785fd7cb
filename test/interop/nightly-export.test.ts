import { execFileSync, spawnSync } from 'node:child_process'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Export from '../../src/commands/export.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { recordsIn } from '../support/restore.ts'
import { BIN } from '../support/run-bin.ts'
import { succeeds } from '../support/succeeds.ts'

const dir = fileURLToPath(new URL('.', import.meta.url))
const DAY_MS = 86_400_000

/** Kills the command when its file is complete, and still lacks its name. */
const KILL_AT_RENAME = `import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
const { renameSync } = fs
fs.renameSync = (from, to) => to.endsWith('.parquet') ? process.kill(process.pid, 'SIGKILL') : renameSync(from, to)
syncBuiltinESMExports()`

interface Night {
  readonly values: readonly string[]
  readonly partition?: number
  readonly isLate?: true
  readonly isKilled?: true
}

const NIGHTS: readonly Night[] = [
  { values: ['{"amount":20.00,"qty":1,"refund":null,"geo":null}'] },
  { values: ['{"amount":19.75,"qty":2,"refund":null}', '{"amount":0.5,"qty":3}'], partition: 1 },
  { values: [] },
  { values: ['{"amount":7.25,"qty":1,"refund":7,"geo":{"lat":52}}'] },
  { values: ['{"amount":35,"qty":4}'], partition: 1, isLate: true },
  { values: ['{"amount":1.5,"qty":1,"refund":12}'], isKilled: true },
  { values: ['{"amount":2.5,"qty":1,"coupon":"x","geo":{"lon":1,"lat":0.5}}'], partition: 2 },
  { values: ['{"amount":3,"qty":0.25}', 'not JSON'] },
  { values: ['{"amount":4.00,"qty":1,"tags":[]}'], partition: 1 },
  { values: ['{"amount":5.5,"qty":2,"tags":["a"]}'], partition: 2 },
]

interface Order {
  readonly amount?: number
  readonly qty?: number
  readonly refund?: number | null
  readonly geo?: { readonly lat: number } | null
}

test('DuckDB and Polars read ten nights as one table', async () => {
  const setup = [join(dir, 'clients/setup-python.sh'), '', join(dir, 'tables/requirements.txt')]
  const python = execFileSync('bash', setup, { encoding: 'utf8' }).trim()
  const [logDir, out] = [temporaryDir(), join(temporaryDir(), 'orders')]
  const killer = join(temporaryDir(), 'kill.mjs')
  writeFileSync(killer, KILL_AT_RENAME)
  const words = [logDir, '--value-as=decoded', '-o', `${out}/`, '--format=parquet', '--resume']
  const expectedTotals = async (): Promise<unknown> => {
    const orders = (await recordsIn(logDir, '--value-decoder=json')).map(
      ({ value }) => value as Order,
    )
    const sum = (of: (order: Order) => number | null | undefined): number =>
      orders.reduce((total, order) => total + (of(order) ?? 0), 0)
    const sums = [
      sum((it) => it.amount),
      sum((it) => it.qty),
      sum((it) => it.refund),
      sum((it) => it.geo?.lat),
    ]
    const totals = [orders.length, orders.length, ...sums]
    return { duckdb: totals, 'duckdb, as a directory': totals, polars: totals }
  }
  const readTotals = (): unknown =>
    JSON.parse(
      execFileSync(python, [join(dir, 'tables/read_nights.py'), out], { encoding: 'utf8' }),
    )

  for (const [night, { values, partition = 0, isLate, isKilled }] of NIGHTS.entries()) {
    const before = isKilled && (await expectedTotals())
    const now = `--now=${isLate ? 1 : (night + 1) * DAY_MS}`
    for (const value of values)
      await succeeds(
        Append,
        join(logDir, `orders-${partition}`),
        now,
        '--key=k',
        `--value=${value}`,
      )
    if (isKilled) {
      const argv = ['--import', pathToFileURL(killer).href, BIN, 'export', ...words]
      expect(spawnSync(process.execPath, argv).signal).toBe('SIGKILL')
      expect(readdirSync(out)).toHaveLength(4)
      expect(readTotals()).toEqual(before)
    } else await succeeds(Export, ...words)
  }
  expect(readdirSync(out)).toHaveLength(8)
  expect(readTotals()).toEqual(await expectedTotals())
}, 600_000)
