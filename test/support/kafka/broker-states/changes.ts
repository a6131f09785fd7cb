import {
  appendFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { writable } from '../../dirs/writable.ts'

/**
 * Log directories on which a Kafka 4.1 starts, or does not, as test/interop/engine/broker-starts.test.ts sees it. `verify` must say
 * `fatal` of exactly those on which it does not.
 */
export interface BrokerState {
  readonly name: string
  /** The broker starts and keeps all its log directories. */
  readonly starts: boolean
  /** Changes the root, which was closed in order. */
  readonly change: (logDir: string) => void
  /** `log.dirs` after the change: paths below the directory of the root; the root alone by default. */
  readonly dirs?: readonly string[]
}

export const ROOT = fileURLToPath(new URL('../../../../fixtures/broker-4.1.0', import.meta.url))
/** The topics that are left: one with seven segments and a log start, one with a single segment. */
export const LARGE = 'trimmed-0'
export const LARGE_END = 400
export const SMALL = 'keyed-0'
export const METADATA = '__cluster_metadata-0'
export const ACTIVE = '00000000000000000378'
export const FIRST = '00000000000000000000'
export const MIDDLE = '00000000000000000252'
export const OTHER_ID = 'AAAAAAAAAAAAAAAAAAAAAQ'
export const UNIQUE = '0123456789abcdef0123456789abcdef'

/** Copies the log directory of a stopped broker, with two of its topics, to `root`, which must not exist. */
export function makeLogDir(logDir: string): void {
  mkdirSync(logDir, { recursive: true })
  for (const name of readdirSync(ROOT)) {
    if (name.endsWith('-0') || /-\d$/.test(name)) {
      if (![LARGE, SMALL, METADATA].includes(name)) continue
    }
    cpSync(join(ROOT, name), join(logDir, name), { recursive: true, preserveTimestamps: true })
  }
  for (const name of ['recovery-point', 'replication', 'log-start', 'cleaner']) {
    const path = join(logDir, `${name}-offset-checkpoint`)
    const lines = readFileSync(path, 'utf8').split('\n')
    const kept = lines.filter((line) => /^(trimmed|keyed) 0 /.test(line))
    writeFileSync(path, `0\n${kept.length}\n${kept.map((line) => `${line}\n`).join('')}`)
  }
}

export type Change = (logDir: string) => void

export const all =
  (...changes: readonly Change[]): Change =>
  (logDir) => {
    for (const change of changes) change(logDir)
  }
export const write =
  (path: string, content: string | Buffer): Change =>
  (logDir) =>
    writeFileSync(join(logDir, path), content)
export const append =
  (path: string, content: string | Buffer): Change =>
  (logDir) =>
    appendFileSync(join(logDir, path), content)
export const remove =
  (path: string): Change =>
  (logDir) =>
    rmSync(join(logDir, path), { recursive: true })
export const dir =
  (path: string): Change =>
  (logDir) =>
    void mkdirSync(join(logDir, path), { recursive: true })
export const copy =
  (from: string, to: string): Change =>
  (logDir) =>
    cpSync(join(logDir, from), join(logDir, to), { recursive: true })
export const move =
  (from: string, to: string): Change =>
  (logDir) =>
    renameSync(join(logDir, from), join(logDir, to))
export const replace =
  (path: string, from: string | RegExp, to: string): Change =>
  (logDir) => {
    const text = readFileSync(join(logDir, path), 'latin1')
    const changed = text.replace(from, to)
    if (changed === text) throw new Error(`${path} has no ${String(from)}`)
    writeFileSync(join(logDir, path), changed, 'latin1')
  }
export const cut =
  (path: string, bytes: number): Change =>
  (logDir) =>
    truncateSync(
      writable(join(logDir, path)),
      Math.max(0, readFileSync(join(logDir, path)).length - bytes),
    )
/** Changes bytes of a file at a position, from the end if it is negative. */
export const poke =
  (path: string, position: number, bytes: Buffer): Change =>
  (logDir) => {
    const content = readFileSync(join(logDir, path))
    bytes.copy(content, position < 0 ? content.length + position : position)
    writeFileSync(writable(join(logDir, path)), content)
  }

export const nul = (bytes: number): Buffer => Buffer.alloc(bytes)
export const unclean = remove('.kafka_cleanshutdown')
export const epochs = `${LARGE}/leader-epoch-checkpoint`
export const topicId = `${LARGE}/partition.metadata`
export const quorum = `${METADATA}/quorum-state`
export const metadataLog = `${METADATA}/${FIRST}.log`
export const activeLog = `${LARGE}/${ACTIVE}.log`
export const middleLog = `${LARGE}/${MIDDLE}.log`

export const yes = (name: string, change: Change, dirs?: readonly string[]): BrokerState => ({
  name,
  starts: true,
  change,
  ...(dirs && { dirs }),
})
export const no = (name: string, change: Change, dirs?: readonly string[]): BrokerState => ({
  ...yes(name, change, dirs),
  starts: false,
})

/** A second log directory beside the first, with another directory.id and no logs. */
export const second: Change = (logDir) => {
  const other = `${logDir}-b`
  mkdirSync(other)
  writeFileSync(join(other, 'recovery-point-offset-checkpoint'), '0\n0\n')
  writeFileSync(
    join(other, 'meta.properties'),
    readFileSync(join(logDir, 'meta.properties'), 'latin1').replace(
      /directory\.id=.*/,
      'directory.id=AAAAAAAAAAAAAAAAAAAAZg',
    ),
  )
}
export const TWO = ['', '-b']
export const inSecond =
  (change: Change): Change =>
  (logDir) =>
    change(`${logDir}-b`)
