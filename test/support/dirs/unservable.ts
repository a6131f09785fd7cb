import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { parsePartitionDir } from '../../../src/storage/index.ts'

/** A way to make a log directory, or one partition of it, unfit for work. */
export interface Harm {
  readonly name: string
  /** @param partition the directory of the partition to harm */
  readonly apply: (logDir: string, partition: string) => void
}

const METADATA = '__cluster_metadata-0'

/** The partition directories of users' topics in a log directory, sorted. */
export function partitionsIn(logDir: string): string[] {
  return readdirSync(logDir, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name)
    .filter((name) => {
      const dir = parsePartitionDir(name)
      return dir !== undefined && dir.suffix === undefined && !name.startsWith('__')
    })
    .sort()
}

/** The first `.log` of a directory. */
function firstLog(dir: string): string {
  const name = readdirSync(dir)
    .filter((each) => each.endsWith('.log'))
    .sort()[0]
  return join(dir, name ?? '00000000000000000000.log')
}

export const HARMS: readonly Harm[] = [
  {
    name: 'meta.properties of a future version',
    apply: (logDir) =>
      writeFileSync(join(logDir, 'meta.properties'), 'version=2\ncluster.id=a\nnode.id=1\n'),
  },
  {
    name: 'meta.properties of another node',
    apply: (logDir) =>
      writeFileSync(join(logDir, 'meta.properties'), 'version=1\ncluster.id=a\nnode.id=9\n'),
  },
  {
    name: 'half a quorum-state',
    apply: (logDir) => {
      mkdirSync(join(logDir, METADATA), { recursive: true })
      writeFileSync(join(logDir, METADATA, 'quorum-state'), '{"leaderId":1,')
    },
  },
  {
    name: 'a metadata log without its beginning',
    apply: (logDir) => {
      mkdirSync(join(logDir, METADATA), { recursive: true })
      const log = firstLog(join(logDir, METADATA))
      if (existsSync(log)) renameSync(log, join(logDir, METADATA, '00000000000000000007.log'))
      else writeFileSync(join(logDir, METADATA, '00000000000000000007.log'), '')
    },
  },
  {
    name: 'a copied partition with the id of its topic',
    apply: (logDir, partition) => cpSync(partition, join(logDir, 'copied-0'), { recursive: true }),
  },
  {
    name: 'partition.metadata of another topic',
    apply: (_, partition) =>
      writeFileSync(
        join(partition, 'partition.metadata'),
        'version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAABQ',
      ),
  },
  {
    name: 'an empty partition.metadata',
    apply: (_, partition) => writeFileSync(join(partition, 'partition.metadata'), ''),
  },
  {
    name: 'a leader-epoch-checkpoint of NUL bytes',
    apply: (_, partition) =>
      writeFileSync(join(partition, 'leader-epoch-checkpoint'), Buffer.alloc(20)),
  },
  {
    name: "a file with a suffix of Kafka's",
    apply: (_, partition) => writeFileSync(join(partition, 'segment.log'), 'x'),
  },
  {
    name: 'a malformed line in the recovery points',
    apply: (logDir) =>
      writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), '0\n1\naa\n'),
  },
  {
    name: 'a running writer',
    apply: (logDir, partition) => {
      const owner = JSON.stringify({ pid: process.pid, host: hostname(), startTime: '' })
      writeFileSync(join(logDir, '.lock'), `${owner}\n`)
      writeFileSync(join(partition, '.lock'), `${owner}\n`)
    },
  },
  {
    name: 'zeros for the first segment',
    apply: (_, partition) => {
      const log = firstLog(partition)
      const { length } = readFileSync(log)
      truncateSync(log, 0)
      truncateSync(log, length)
    },
  },
  {
    name: 'a compacted segment of zeros that waits for its place',
    apply: (_, partition) => appendFileSync(`${firstLog(partition)}.swap`, Buffer.alloc(500)),
  },
]
