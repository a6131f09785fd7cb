import { mkdirSync, renameSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import {
  type BrokerState,
  LARGE,
  SMALL,
  METADATA,
  FIRST,
  OTHER_ID,
  UNIQUE,
  all,
  write,
  remove,
  dir,
  copy,
  move,
  unclean,
  yes,
  no,
} from './changes.ts'

export const LOG_DIR_DIRS: readonly BrokerState[] = [
  yes('as it is', () => undefined),
  yes('after a crash', unclean),
  no('lost+found', dir('lost+found')),
  no('a directory without a dash', dir('backup')),
  no('a hidden directory', dir('.Trash')),
  no('a directory without a partition number', dir('orders-')),
  no('a directory without a topic', dir('-0')),
  no('a copy of a partition with another ending', copy(SMALL, `${SMALL}.bak`)),
  no('a copy named by a file manager', copy(SMALL, `${SMALL} (copy)`)),
  no('a partition number beyond int32', dir('orders-2147483648')),
  no('-delete without an id', dir('orders-0-delete')),
  yes('-delete with an id', copy(SMALL, `gone-0.${UNIQUE}-delete`)),
  yes('-stray with an id', copy(SMALL, `gone-0.${UNIQUE}-stray`)),
  no('-future with an id beside the partition', copy(SMALL, `keyed-0.${UNIQUE}-future`)),
  yes('-future without its partition', move(SMALL, `keyed-0.${UNIQUE}-future`)),
  yes(
    '-future of an unknown topic',
    all(
      copy(SMALL, `keyed-0.${UNIQUE}-future`),
      remove(`keyed-0.${UNIQUE}-future/partition.metadata`),
    ),
  ),
  yes('a directory that looks like a partition', dir('kafka-backup-2024')),
  yes('a partition number with a sign', dir('orders-+5')),
  yes('the cache of remote indexes', dir('remote-log-index-cache')),
  yes('a file named lost+found', write('lost+found', '')),
  yes('other files', all(write('README', 'x'), write('x.log', 'x'), write('.DS_Store', 'x'))),
  no('a link to a directory that is not a partition', (logDir) => {
    mkdirSync(`${logDir}-elsewhere`)
    symlinkSync(`${logDir}-elsewhere`, join(logDir, 'elsewhere'))
  }),
  yes('a link to a partition', (logDir) => {
    renameSync(join(logDir, SMALL), `${logDir}-${SMALL}`)
    symlinkSync(`${logDir}-${SMALL}`, join(logDir, SMALL))
  }),
  yes('a link that leads nowhere', (logDir) => symlinkSync('nowhere', join(logDir, 'gone-0'))),
  yes('a link that leads to itself', (logDir) => symlinkSync('loop-0', join(logDir, 'loop-0'))),
  no('a directory in the place of a checkpoint', dir('meta.properties.tmp')),
  no('one partition under two names', copy(SMALL, 'keyed-00')),
  yes(
    'a partition whose topic the cluster does not have',
    all(
      copy(SMALL, 'unknown-0'),
      write('unknown-0/partition.metadata', `version: 0\ntopic_id: ${OTHER_ID}`),
    ),
  ),
  yes('a copy of a partition with the same topic id', copy(SMALL, 'keyed_copy-0')),
  yes('a copy of a partition with another number', copy(SMALL, 'keyed_copy-7')),
]

export const FILE_NAMES: readonly BrokerState[] = [
  ...[
    'segment.log',
    'x.snapshot',
    'copy.index',
    'copy.timeindex',
    'x.txnindex',
    'abc.log.swap',
    'abc.log.cleaned',
    'abc.cleaned',
    'abc.swap',
    '.log',
    '.index',
    `${FIRST} (copy).log`,
    `${FIRST}-old.log`,
    `${FIRST}_1.index`,
    'backup.log.swap',
  ].map((name) => no(`a file ${name}`, write(`${LARGE}/${name}`, ''))),
  ...[
    'notes.txt',
    `0${FIRST}.log`,
    'segment.log.gz',
    'segment.log.deleted',
    `${FIRST}.log.bak`,
    `${FIRST}.log.deleted`,
    `${FIRST}.index.cleaned`,
    'x.checkpoint',
    'leader-epoch-checkpoint.tmp',
    'x.log.tmp',
    'x.snapshot.deleted',
    '.nfs0000000000000001',
  ].map((name) => yes(`a file ${name}`, write(`${LARGE}/${name}`, ''))),
  yes('a directory old.log in a partition', dir(`${LARGE}/old.log`)),
  yes('a directory old.snapshot in a partition', dir(`${LARGE}/old.snapshot`)),
  yes('an index without its log', write(`${LARGE}/00000000000000000400.index`, '')),
  yes('a name with few digits', write(`${LARGE}/400.index`, '')),
  no('a foreign name in the metadata log', write(`${METADATA}/copy.log`, '')),
  yes('no files in a partition', all(remove(SMALL), dir(SMALL))),
  yes('a partition is missing', remove(SMALL)),
]
