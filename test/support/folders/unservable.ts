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
import { parsePartitionFolder } from '../../../src/storage/index.ts'

/** A way to make a log directory, or one partition of it, unfit for work. */
export interface Harm {
  readonly name: string
  /** @param partition the directory of the partition to harm */
  readonly apply: (root: string, partition: string) => void
}

const METADATA = '__cluster_metadata-0'

/** The partition directories of users' topics in a log directory, sorted. */
export function partitionsIn(root: string): string[] {
  return readdirSync(root, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name)
    .filter((name) => {
      const folder = parsePartitionFolder(name)
      return folder !== undefined && folder.suffix === undefined && !name.startsWith('__')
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
    apply: (root) =>
      writeFileSync(join(root, 'meta.properties'), 'version=2\ncluster.id=a\nnode.id=1\n'),
  },
  {
    name: 'meta.properties of another node',
    apply: (root) =>
      writeFileSync(join(root, 'meta.properties'), 'version=1\ncluster.id=a\nnode.id=9\n'),
  },
  {
    name: 'half a quorum-state',
    apply: (root) => {
      mkdirSync(join(root, METADATA), { recursive: true })
      writeFileSync(join(root, METADATA, 'quorum-state'), '{"leaderId":1,')
    },
  },
  {
    name: 'a metadata log without its beginning',
    apply: (root) => {
      mkdirSync(join(root, METADATA), { recursive: true })
      const log = firstLog(join(root, METADATA))
      if (existsSync(log)) renameSync(log, join(root, METADATA, '00000000000000000007.log'))
      else writeFileSync(join(root, METADATA, '00000000000000000007.log'), '')
    },
  },
  {
    name: 'a copied partition with the id of its topic',
    apply: (root, partition) => cpSync(partition, join(root, 'copied-0'), { recursive: true }),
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
    apply: (root) => writeFileSync(join(root, 'recovery-point-offset-checkpoint'), '0\n1\naa\n'),
  },
  {
    name: 'a running writer',
    apply: (root, partition) => {
      const owner = JSON.stringify({ pid: process.pid, host: hostname(), startTime: '' })
      writeFileSync(join(root, '.lock'), `${owner}\n`)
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
