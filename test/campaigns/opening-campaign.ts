/**
 * Opens damaged partition directories with Apache Kafka and with kafkats, uses and closes them, and compares: who refuses,
 * what the log holds, and every byte of the directory. Half of the directories are marked as closed cleanly, so that nothing
 * recovers them.
 *
 *   node test/campaigns/opening-campaign.ts [directories]      20,000 unless given; SEED=n repeats a campaign
 *
 * It needs Java and Maven (test/interop/oracle). ONLY=n runs the directory of that number alone and keeps both copies;
 * DIR names where the copies are made; MINUTES=n ends the campaign after that time.
 */
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { LogClosedError } from '../../src/base/errors.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { Engine } from '../interop/engine/differential/engine.ts'
import { seededRandom } from '../support/fault-file-system.ts'
import { KafkaOracle, type OracleAnswer, type OracleCommand } from '../support/kafka/oracle.ts'
import { dirBytes } from '../support/dirs/repaired.ts'

const DIRS = Number(process.argv[2] ?? 20_000)
const SEED = Number(process.env['SEED'] ?? 1)
const ONLY = process.env['ONLY'] === undefined ? undefined : Number(process.env['ONLY'])
const MINUTES = Number(process.env['MINUTES'] ?? Infinity)
const MAX_SHOWN = 20
const NOW = 1_767_225_600_000

const FIXTURES = fileURLToPath(new URL('../../fixtures', import.meta.url))
const SMALL = { 'segment.bytes': '16384', 'index.interval.bytes': '512' }
const LEDGER = { 'segment.bytes': '8192', 'index.interval.bytes': '512' }
const COMPACTED = { ...SMALL, 'cleanup.policy': 'compact', 'delete.retention.ms': '100' }
const CONFIGS: readonly (readonly [string, Readonly<Record<string, string>>])[] = [
  ['broker-4.1.0/appendtime-0', { ...SMALL, 'message.timestamp.type': 'LogAppendTime' }],
  ['broker-4.1.0/compacted-0', COMPACTED],
  ['broker-4.1.0/trimmed-0', LEDGER],
  ['broker-4.1.0/disorder-0', SMALL],
  ['broker-4.1.0/__transaction_state-0', { 'cleanup.policy': 'compact' }],
  ['broker-4.1.0/keyed-0', {}],
  ['cleaner-mid/compacted-0', COMPACTED],
  ['crash/ledger-0', LEDGER],
  ['crash/ledger-0', { ...LEDGER, 'index.interval.bytes': '1' }],
  ['crash/ledger-0', LEDGER],
  ['legacy/v0-none-0', { 'index.interval.bytes': '512' }],
  ['legacy/v1-none-0', { 'index.interval.bytes': '512' }],
  ['legacy/v1-gzip-0', { 'index.interval.bytes': '512' }],
]
const BASES = [
  ...CONFIGS.map(([path, config]) => ({ folder: join(FIXTURES, path), config })),
  ...readdirSync(join(FIXTURES, 'damaged')).map((name) => ({
    folder: join(FIXTURES, 'damaged', name, 'before', 'ledger-0'),
    config: LEDGER,
  })),
]

/** Random choices of one directory. */
class Dice {
  readonly #next: () => number

  constructor(seed: number) {
    this.#next = seededRandom(seed)
  }

  below(bound: number): number {
    return Math.floor(this.#next() * bound)
  }

  one<T>(...choices: readonly [T, ...T[]]): T {
    return choices[this.below(choices.length)] ?? choices[0]
  }
}

const SUFFIXES = [
  '.log',
  '.log',
  '.index',
  '.index',
  '.timeindex',
  '.timeindex',
  '.txnindex',
] as const
const OTHERS = ['.snapshot', 'leader-epoch-checkpoint', ''] as const
const EXTREMES = [
  0n,
  1n,
  -1n,
  2n ** 31n - 1n,
  -(2n ** 31n),
  2n ** 47n,
  2n ** 63n - 1n,
  -(2n ** 63n),
] as const

/** Harms one file of the directory; returns what was done. */
function harm(dir: string, dice: Dice): string {
  const suffix = dice.one<string>(...SUFFIXES, ...OTHERS)
  const all = readdirSync(dir).sort()
  const fitting = all.filter((name) => name.endsWith(suffix))
  const names = fitting.length > 0 ? fitting : all
  const name = names[dice.below(names.length)]
  if (name === undefined) return 'nothing'
  const path = join(dir, name)
  const bytes = readFileSync(path)
  const at = dice.below(Math.max(bytes.length, 1))
  const entry = name.endsWith('.timeindex') ? 12 : 8
  const noise = (length: number): Buffer =>
    Buffer.from(Array.from({ length }, () => dice.below(256)))
  const write = (what: string, after: Uint8Array): string => {
    writeFileSync(path, after)
    return `${what} ${name}`
  }
  switch (dice.below(15)) {
    case 0:
    case 1:
    case 2: {
      if (bytes.length > 0) bytes[at] = (bytes[at] ?? 0) ^ (1 << dice.below(8))
      return write(`flip byte ${at} of`, bytes)
    }
    case 3:
    case 4: {
      const value = dice.one(...EXTREMES)
      const field = Buffer.alloc(8)
      field.writeBigInt64BE(value)
      const size = dice.one(4, 8)
      const from = dice.one(
        at - (at % 4),
        0,
        8,
        12,
        21,
        23,
        27,
        35,
        Math.max(bytes.length - entry, 0),
      )
      field.subarray(8 - size).copy(bytes, Math.min(from, bytes.length))
      return write(`${value} as ${size} bytes at ${from} of`, bytes)
    }
    case 5:
      return write(
        `zeros from ${at} of`,
        bytes.fill(0, at, Math.min(at + dice.one(4, 60, 500, 100_000), bytes.length)),
      )
    case 6: {
      noise(dice.one(3, 12, 100)).copy(bytes, at)
      return write(`noise at ${at} of`, bytes)
    }
    case 7:
      return write(`cut at ${at}`, bytes.subarray(0, dice.one(at, at - (at % entry), 0)))
    case 8:
    case 9: {
      const length = dice.one(1, 3, entry, entry * 5, 100, 1024, 3000)
      const more = dice.one(Buffer.alloc(length), noise(length), bytes.subarray(at))
      return write(`grow by ${more.length}`, Buffer.concat([bytes, more]))
    }
    case 10:
      rmSync(path)
      return `remove ${name}`
    case 11: {
      const leftover = dice.one('.deleted', '.cleaned', '.swap', '.tmp')
      if (!name.includes('.') && leftover !== '.tmp') return 'nothing'
      // Kafka renames both in the order in which the disk lists them, so what is left depends on the disk.
      if (name.endsWith('.swap') && leftover === '.swap') return 'nothing'
      cpSync(path, `${path}${leftover}`)
      return `leave ${name}${leftover}`
    }
    case 12: {
      const foreign = dice.one('segment', 'copy', '5', '00000000000000000005 (copy)', '-7', '+8')
      const to = join(dir, `${foreign}${name.includes('.') ? name.slice(name.indexOf('.')) : ''}`)
      if (to !== path) cpSync(path, to)
      return `copy ${name} to ${basename(to)}`
    }
    case 13: {
      const other = names[dice.below(names.length)] ?? name
      return write(`copy ${other} over`, readFileSync(join(dir, other)))
    }
    default: {
      const base = Number.parseInt(name, 10)
      if (!Number.isFinite(base)) return 'nothing'
      const moved = String(Math.max(base + dice.one(-1, 1, 7, 5000), 0)).padStart(20, '0')
      const to = join(dir, `${moved}${name.slice(20)}`)
      if (existsSync(to)) return 'nothing'
      renameSync(path, to)
      return `rename ${name} to ${basename(to)}`
    }
  }
}

function batch(options: ConstructorParameters<typeof BatchBuilder>[0], timestamp: bigint): string {
  const builder = new BatchBuilder(options)
  for (let i = 0; i < 3; i++)
    builder.append(timestamp, { key: Buffer.from(`k${i}`), value: Buffer.alloc(90) })
  return (builder.build() ?? Buffer.alloc(0)).toString('base64')
}

/** What is done with a log that opened. */
function operations(dice: Dice, logEndOffset: bigint): OracleCommand[] {
  const append = (records: string): OracleCommand => ({
    cmd: 'append',
    as: 'leader',
    origin: 'CLIENT',
    leaderEpoch: 9,
    records,
  })
  const plain = append(batch({}, BigInt(NOW - 1000 + dice.below(2000))))
  const sequenced = (baseSequence: number): OracleCommand =>
    append(batch({ producerId: 77n, producerEpoch: 3, baseSequence }, BigInt(NOW)))
  const offset = logEndOffset > 0n ? (logEndOffset * BigInt(dice.below(100))) / 100n : 0n
  switch (dice.below(9)) {
    case 0:
      return [plain]
    case 1:
      return Array.from({ length: 40 }, () => plain)
    case 2:
      // Refused as the first call in a new segment.
      return [sequenced(0), { cmd: 'roll' }, sequenced(9), dice.one(plain, { cmd: 'flush' })]
    case 3:
      return [sequenced(0), ...Array.from({ length: 30 }, () => sequenced(9)), plain]
    case 7:
      // Some of these are refused after they have begun a segment.
      return [sequenced(0), ...Array.from({ length: 40 }, (_, i) => (i % 2 ? plain : sequenced(9)))]
    case 4:
      return [{ cmd: 'truncateTo', offset }, plain]
    case 5:
      return [{ cmd: 'flush' }]
    case 6:
      return [{ cmd: 'offsetForTimestamp', timestamp: BigInt(NOW - dice.below(100_000_000)) }]
    default:
      return []
  }
}

const STATE = [
  'logStartOffset',
  'logEndOffset',
  'recoveryPoint',
  'segments',
  'leaderEpochs',
  'producers',
]

/** The same for both sides: integers as text, the order of producers by id. */
function comparable(answer: OracleAnswer): string {
  const { ok } = answer
  const fields = STATE.map((name) => [name, answer[name]])
  return JSON.stringify({ ok, ...Object.fromEntries(fields) }, (_key, value: unknown) =>
    typeof value === 'bigint' ? Number(value) : value,
  )
}

/** Whether a write failed in the middle. Nine bytes are not a batch, so nothing is appended. */
function mustBeOpenedAgain(engine: Engine): boolean {
  try {
    engine.open.appendAsLeader(Buffer.alloc(9))
    return false
  } catch (error) {
    if (error instanceof LogClosedError) return true
    throw error
  }
}

interface Tally {
  same: number
  refused: number
  clean: number
  operations: number
  /** Ended because the log of kafkats had to be opened again. */
  closed: number
  readonly refusals: Map<string, number>
  readonly differences: string[]
}

async function compare(
  n: number,
  logDir: string,
  oracle: KafkaOracle,
  tally: Tally,
): Promise<void> {
  const dice = new Dice(SEED * 1_000_003 + n)
  const base = BASES[dice.below(BASES.length)]
  if (base === undefined) return
  const name = basename(base.folder)
  const [ours, theirs] = [join(logDir, 'kafkats', name), join(logDir, 'kafka', name)]
  cpSync(base.folder, ours, { recursive: true, preserveTimestamps: true })
  const harms = Array.from({ length: dice.one(1, 1, 2, 3) }, () => harm(ours, dice))
  cpSync(ours, theirs, { recursive: true, preserveTimestamps: true })
  const { 'segment.bytes': segmentBytes = '1048576', ...config } = base.config
  const cleanShutdown = dice.below(2) === 0
  const settings = {
    'segment.index.bytes': dice.one('1024', '1024', '4096'),
    'message.timestamp.after.max.ms': '9223372036854775807',
    ...config,
  }
  const open = {
    cmd: 'open',
    cleanShutdown,
    recoveryPoint: BigInt(dice.one(0, 0, dice.below(3000))),
    logStartOffset: BigInt(dice.one(0, 0, 0, dice.below(3000))),
    now: NOW,
  }
  const engine = new Engine()
  const what = `directory ${n} (${base.folder.split('/').slice(-3).join('/')}, ${cleanShutdown ? 'clean' : 'unclean'}, ${harms.join('; ')})`
  const differ = (how: string): void => {
    tally.differences.push(`${what}: ${how}`)
  }
  const asked: string[] = []
  const ask = async (command: OracleCommand): Promise<boolean | 'closed'> => {
    asked.push(command.cmd)
    const isOpening = command.cmd === 'open'
    const kafka = await oracle.call(
      isOpening
        ? {
            ...command,
            dir: theirs,
            config: { ...settings, 'internal.segment.bytes': segmentBytes },
          }
        : command,
    )
    let mine: OracleAnswer
    try {
      mine = engine.call(
        isOpening
          ? { ...command, dir: ours, config: { ...settings, 'segment.bytes': segmentBytes } }
          : command,
      )
    } catch (error) {
      differ(
        `${asked.join(', ')}: an internal error, ${String(error)}; Kafka: ${kafka.message ?? 'ok'}`,
      )
      return false
    }
    // After some failures a log of kafkats has to be opened again, and Kafka's continues in an unknown state.
    if (!mine.ok && String(mine.message).includes('the log must be opened again')) {
      tally.closed++
      return 'closed'
    }
    if (!kafka.ok || !mine.ok) {
      const reason = `${command.cmd}: ${kafka.error ?? 'ok'}`
      if (!isOpening || !kafka.ok) tally.refusals.set(reason, (tally.refusals.get(reason) ?? 0) + 1)
    }
    if (comparable(kafka) === comparable(mine)) return kafka.ok
    differ(
      `${asked.join(', ')}: Kafka ${kafka.ok ? comparable(kafka) : `${kafka.error}: ${kafka.message}`}\n   kafkats ${mine.ok ? comparable(mine) : String(mine.message)}`,
    )
    return false
  }
  const known = tally.differences.length
  if (cleanShutdown) tally.clean++
  try {
    if (!(await ask(open))) {
      tally.refused++
      return
    }
    for (const operation of operations(dice, engine.open.logEndOffset)) {
      tally.operations++
      if ((await ask(operation)) === 'closed' || tally.differences.length > known) return
    }
    if (mustBeOpenedAgain(engine)) {
      tally.closed++
      return
    }
    if (!(await ask({ cmd: 'close' })) || tally.differences.length > known) return
    const [mine, kafka] = [dirBytes(ours), dirBytes(theirs)]
    delete mine['.lock']
    const names = new Set([...Object.keys(mine), ...Object.keys(kafka)])
    const others = [...names].filter((file) => mine[file] !== kafka[file]).sort()
    if (others.length === 0) {
      tally.same++
      return
    }
    const size = (hex: string | undefined): string =>
      hex === undefined ? 'absent' : `${hex.length / 2} bytes`
    differ(
      `after ${asked.join(', ')} other bytes: ${others.map((file) => `${file} (Kafka ${size(kafka[file])}, kafkats ${size(mine[file])})`).join(', ')}`,
    )
  } finally {
    if (tally.differences.length > known || engine.log !== undefined) {
      engine.log?.abandon()
      await oracle.call({ cmd: 'close' })
    }
  }
}

const tally: Tally = {
  same: 0,
  refused: 0,
  clean: 0,
  operations: 0,
  closed: 0,
  refusals: new Map(),
  differences: [],
}
const oracle = await KafkaOracle.start()
const parent = process.env['DIR'] ?? tmpdir()
const began = Date.now()
const numbers = ONLY === undefined ? Array.from({ length: DIRS }, (_, i) => i) : [ONLY]
let done = 0
for (const n of numbers) {
  if (Date.now() - began > MINUTES * 60_000) break
  done++
  const logDir = mkdtempSync(join(parent, 'kafkats-openings-'))
  const known = tally.differences.length
  try {
    await compare(n, logDir, oracle, tally)
  } finally {
    if (ONLY === undefined) rmSync(logDir, { recursive: true, force: true })
    else console.log(`kept: ${logDir}`)
  }
  for (const difference of tally.differences.slice(known)) {
    if (tally.differences.length <= MAX_SHOWN) console.log(difference)
  }
}
await oracle.close()
const { same, refused, clean, differences } = tally
console.log(
  `opening campaign: SEED=${SEED}, ${done} directories (${clean} marked clean) in ${Math.round((Date.now() - began) / 1000)} s: ` +
    `${same} with the same bytes, ${refused} not opened by either or differently, ${tally.operations} operations, ${tally.closed} ended by a failed write, ${differences.length} differences`,
)
console.log(`refusals by Kafka: ${JSON.stringify(Object.fromEntries([...tally.refusals].sort()))}`)
if (differences.length > 0) process.exitCode = 1
