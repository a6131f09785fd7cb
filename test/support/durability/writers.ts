/** The command lines that write files, and the directories that they need. */
import {
  cpSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { expect, vi } from 'vitest'
import { logFileName } from '../../../src/storage/index.ts'
import { commandClasses } from '../command-classes.ts'
import { FIXTURES } from '../fixtures.ts'
import { smallLogDir } from '../dirs/small-log-dir.ts'
import { temporaryDir } from '../dirs/temporary.ts'
import { threeNodes } from '../dirs/three-nodes.ts'
import { flip, logsOf, nth, removeSegment, storedBatches } from '../dirs/written-replicas.ts'
import { addressOf, source } from '../mirrored.ts'
import { smallBackup } from '../restore.ts'
import { type CommandRun, runCommand, shellWords } from '../run-command.ts'

export const COMMANDS = await commandClasses()

/** Runs a line in which `@` stands for a directory. */
export function attempt(dir: string, line: string): Promise<CommandRun> {
  const [id = '', ...argv] = shellWords(line.replace(/ #.*/, '')).map((word) =>
    word.replace('@', dir),
  )
  return runCommand(COMMANDS.get(id) ?? expect.unreachable(), argv)
}

/** {@link attempt}, which must succeed. */
export async function run(dir: string, line: string): Promise<void> {
  const { exitStatus, output } = await attempt(dir, line)
  expect(exitStatus, output).toBe(0)
}

/** Each step prepares the directory, as a function or as a command line. */
export type Step = string | ((dir: string) => unknown)

export async function prepared(steps: readonly Step[]): Promise<string> {
  const dir = temporaryDir()
  for (const step of steps) await (typeof step === 'string' ? run(dir, step) : step(dir))
  return dir
}

export const copied =
  (from: string, to: string): Step =>
  (dir) =>
    cpSync(from, join(dir, to), { recursive: true, preserveTimestamps: true })
export const written =
  (name: string, text: string): Step =>
  (dir) =>
    writeFileSync(join(dir, name), text)
export const removed =
  (name: string): Step =>
  (dir) =>
    rmSync(join(dir, name), { recursive: true })
export const damaged = (name: string): Step =>
  copied(join(FIXTURES, 'damaged', name, 'before/ledger-0'), 'ledger-0')
export const flipped =
  (name: string, index: number): Step =>
  (dir) =>
    flip(nth(storedBatches(join(dir, name)), index))
export const lostSegment =
  (name: string, index: number): Step =>
  (dir) =>
    removeSegment(nth(logsOf(join(dir, name)), index))

const ORIGINAL = smallLogDir()
export const DATA = copied(ORIGINAL, 'data')
const REPLICA = copied(ORIGINAL, 'replica')
/** A partition directory outside any log directory. */
const ALONE = copied(join(ORIGINAL, 'payments-0'), 'payments-0')
const LINKED: Step = (dir) => {
  for (const path of logsOf(join(dir, 'payments-0'))) linkSync(path, join(dir, basename(path)))
}
export const ROWS = written(
  'rows.csv',
  `key,value\n${Array.from({ length: 60 }, (_, n) => `k${n},${'v'.repeat(200)}\n`).join('')}`,
)
const SMALL_SEGMENTS = '--batch-size=1000 --config=segment.bytes=4000'
export const DOZEN = [ROWS, 'import @/many @/rows.csv --topic=t --partitions=12 --key-column=key']
const eachOfDozen =
  (change: (partition: string) => void): Step =>
  (dir) => {
    for (let n = 0; n < 12; n++) change(join(dir, `many/t-${n}`))
  }
const TORN = eachOfDozen((dir) => writeFileSync(join(dir, logFileName(0n)), 'torn', { flag: 'a' }))
const NO_INDEXES = eachOfDozen((dir) =>
  rmSync(join(dir, logFileName(0n).replace('.log', '.timeindex'))),
)
const NODES: Step = (dir) => renameSync(threeNodes(), join(dir, 'nodes'))
const GROUP: Step = async (dir) => renameSync(await smallBackup(), join(dir, 'data'))
/** Names the only backup in `--backup-dir` `undo`. */
const UNDO: Step = (dir) => {
  const parent = join(dir, 'backup/payments-0')
  renameSync(join(parent, nth(readdirSync(parent), 0)), join(dir, 'undo'))
}
const SECRET = '--secret=the-same-in-every-run'
const COMPACT = '--config=cleanup.policy=compact --config=segment.bytes=1500 --yes'

/** A command line, which may end in a comment, and the steps before it. */
export const LINES: readonly (readonly [string, ...Step[]])[] = [
  ['adopt @/data --into @/new/root', DATA],
  ['adopt @/payments-0 --into @/new --link', ALONE],
  ['adopt @/ledger-0 --into @/new', damaged('torn-tail')],
  ['adopt @/ledger-0 --into @/data', damaged('as-is'), DATA],
  ['append @/new/deeper/t-0 --value=v'],
  ['append @/new --topic=t --partitions=3 --key=k --value=v'],
  ['append @/data/payments-0 --value=v --leader-epoch=9', DATA],
  ['append @/data/payments-0 --value=v --fsync=never', DATA],
  [`append @/payments-0 @/rows.csv ${SMALL_SEGMENTS}`, ALONE, ROWS],
  [`append @/t-0 @/rows.csv --fsync=batch ${SMALL_SEGMENTS}`, ROWS],
  ['append @/payments-0 --value=v # hard links', ALONE, LINKED],
  ['append @/ledger-0 --value=v', damaged('torn-tail')],
  [`compact @/data/payments-0 ${COMPACT}`, DATA],
  [`compact @/payments-0 ${COMPACT} --no-backup`, ALONE],
  ['copy @/payments-0 @/new/payments-0', ALONE],
  ['copy @/data @/new --compression=gzip', DATA],
  ['copy @/many @/new', ...DOZEN],
  ['copy @/many @/empty', ...DOZEN, (dir) => mkdirSync(join(dir, 'empty'))],
  ['copy @/many @/new --topic=t --partitions=12', ...DOZEN],
  ['erase @/data/payments-0 --offset=17 --offset=45 --yes', DATA],
  ['erase @/payments-0 --offset=17 --no-backup --yes', ALONE],
  ['export @/payments-0 --output=@/out.ndjson', ALONE],
  ['export @/payments-0 --output=@/out.parquet --force', ALONE, written('out.parquet', '')],
  [
    'export @/payments-0 --output=@/out.csv --resume',
    ALONE,
    'export @/payments-0 --output=@/out.csv --until-offset=9',
  ],
  ['groups @/data --group=g --topic=t --reset-offsets --to-latest --execute', GROUP],
  [`import @/new/t-0 @/rows.csv ${SMALL_SEGMENTS}`, ROWS],
  ['import @/many @/rows.csv --topic=t --partitions=12 --key-column=key', ROWS],
  ...[
    'torn-tail',
    'flip-mid-segment',
    'leftover-swap',
    'no-indexes',
    'no-snapshots',
    'no-epochs',
  ].map((name): [string, Step] => [
    `recover @/ledger-0 --accept-loss --yes # ${name}`,
    damaged(name),
  ]),
  [
    'recover @/data --topic=payments --recovery-point=0 --accept-loss --no-backup --yes',
    DATA,
    flipped('data/payments-0', 7),
  ],
  ['recover @/data/payments-0 --salvage=@/saved', DATA, flipped('data/payments-0', 7)],
  [
    'recover @/data/payments-0 --from=@/replica # a batch',
    DATA,
    REPLICA,
    flipped('data/payments-0', 7),
  ],
  [
    'recover @/data/payments-0 --from=@/replica # a segment',
    DATA,
    REPLICA,
    lostSegment('data/payments-0', 2),
  ],
  [
    'recover @/data --topic=payments --from=@/replica # a directory',
    DATA,
    REPLICA,
    removed('data/payments-0'),
  ],
  [
    'recover @/nodes/node-3 --only-voter --broker-is-stopped --from=@/nodes/node-1 --accept-loss',
    NODES,
  ],
  ['recover @/data/payments-0 --accept-loss # a gap', DATA, lostSegment('data/payments-0', 2)],
  ['recover @/data --topic=payments --accept-loss # a directory', DATA, removed('data/payments-0')],
  ['recover @/many --yes', ...DOZEN, TORN],
  ['recover @/many --yes --no-backup', ...DOZEN, TORN],
  [`redact @/data --output=@/new/redacted ${SECRET}`, DATA],
  [`redact @/many --output=@/new ${SECRET}`, ...DOZEN],
  ['reindex @/data/payments-0 --config=index.interval.bytes=50', DATA],
  ['reindex @/ledger-0', damaged('no-epochs')],
  [
    'reindex @/data',
    DATA,
    written('data/recovery-point-offset-checkpoint', 'garbage'),
    removed('data/payments-0/partition.metadata'),
  ],
  [
    'reindex @/payments-0 # an index of no segment',
    ALONE,
    written(`payments-0/${'5'.padStart(20, '0')}.timeindex`, ''),
  ],
  ['reindex @/many', ...DOZEN, NO_INDEXES],
  ['report @/payments-0 --html=@/report.html', ALONE],
  [
    'restore @/undo # of truncate',
    DATA,
    'truncate @/data/payments-0 --to-offset=24 --yes --backup-dir=@/backup',
    UNDO,
  ],
  [
    'restore @/undo # of retain',
    ALONE,
    'retain @/payments-0 --config=retention.bytes=1000 --yes --backup-dir=@/backup',
    UNDO,
  ],
  [
    'restore @/undo # of erase',
    DATA,
    'erase @/data/payments-0 --offset=17 --yes --backup-dir=@/backup',
    UNDO,
  ],
  [
    'restore @/undo # of a new directory',
    DATA,
    REPLICA,
    removed('data/payments-0'),
    'recover @/data --topic=payments --from=@/replica --backup-dir=@/backup',
    UNDO,
  ],
  ['retain @/data --config=retention.bytes=1000 --yes', DATA],
  ['retain @/payments-0 --config=retention.ms=1 --no-backup --yes', ALONE],
  ['truncate @/data/payments-0 --to-offset=24 --yes', DATA],
  ['truncate @/payments-0 --to-offset=24 --yes --no-backup', ALONE],
  ['truncate @/data/payments-0 --before-offset=45 --yes --backup-dir=@/new/backup', DATA],
  ['truncate @/payments-0 --to-offset=24 --yes # hard links', ALONE, LINKED],
  ['truncate @/payments-0 --before-offset=45 --yes', ALONE],
]

export async function mirrored() {
  const dir = temporaryDir()
  const broker = await source({ dir: join(await prepared([DATA]), 'data') })
  const line = `mirror @/backup --once --keep=0 --bootstrap-server=${addressOf(broker)}`
  await run(dir, line)
  return { broker, dir, line }
}

export async function serve(dir: string, words: string): Promise<void> {
  const ready = join(temporaryDir(), 'ready')
  const running = run(dir, `serve ${words} --listen=127.0.0.1:0 --ready-file '${ready}'`)
  await Promise.race([
    running,
    vi.waitUntil(() => existsSync(ready), { timeout: 60_000, interval: 5 }),
  ])
  process.emit('SIGTERM')
  await running
}
